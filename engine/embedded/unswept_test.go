package embedded_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// fillCollection adds entries to the key "large". entry is the format of one entry's arguments.
func fillCollection(t *testing.T, c testkit.Client, add, entry string, count int) {
	t.Helper()
	const batch = 200
	for first := 0; first < count; first += batch {
		command := []string{add, "large"}
		for i := range batch {
			command = append(command, strings.Fields(fmt.Sprintf(entry, first+i))...)
		}
		testkit.Must(t, c, command...)
	}
}

// A client that has made room by DEL is not refused while the keeper frees the collection, whichever shard its next key is on.
func TestDeletedCollectionLeavesItsRoomAtOnce(t *testing.T) {
	for _, shards := range []string{"1", "64"} {
		for parameter, limit := range map[string]string{"maxmemory": "%d", "database_limits": "db=0 maxmemory=%d"} {
			t.Run(parameter+"/"+shards, func(t *testing.T) {
				settings := map[string]string{"eviction_policy": "noeviction", "worker_threads": shards}
				c := familykit.Serve(t, settings, embedded.Families()...).Dial(t)
				for add, entry := range map[string]string{"RPUSH": "%05000d", "SADD": "%05000d", "HSET": "%05000d value", "ZADD": "1 %05000d"} {
					testkit.Must(t, c, "CONFIG", "SET", parameter, fmt.Sprintf(limit, 1<<30))
					fillCollection(t, c, add, entry, 4000)
					testkit.Must(t, c, "CONFIG", "SET", parameter, fmt.Sprintf(limit, 4<<20))
					if reply := testkit.Ask(t, c, "SET", "next", "value"); !strings.Contains(reply, "OOM") {
						t.Fatalf("beyond the limit, SET answers %s", reply)
					}
					testkit.Must(t, c, "DEL", "large")
					testkit.Expect(t, c, "OK", "SET", "next", "value")
				}
			})
		}
	}
}

// A script cannot free what it deletes, since it may be undone. So its deleted collections count towards twice the quota.
func TestScriptCannotHideDeletedCollectionsFromItsQuota(t *testing.T) {
	settings := map[string]string{"eviction_policy": "noeviction", "database_limits": "db=0 maxmemory=8mb"}
	c := familykit.Serve(t, settings, embedded.Families()...).Dial(t)
	fillCollection(t, c, "SADD", "%05000d", 600)
	const script = "for i = 1, 20 do redis.call('COPY', KEYS[1], KEYS[2]) redis.call('DEL', KEYS[2]) end"
	if reply := testkit.Ask(t, c, "EVAL", script, "2", "large", "copy"); !strings.Contains(reply, "OOM") {
		t.Errorf("60 MB of copies within a quota of 8 MB: %s", reply)
	}
}
