package embedded_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// A client that has made room by DEL is not refused while the keeper frees the collection, whichever shard its next key is on.
func TestDeletedCollectionLeavesItsRoomAtOnce(t *testing.T) {
	member := strings.Repeat("m", 200)
	for _, shards := range []string{"1", "64"} {
		for setting, limit := range map[string]string{"max_memory": "24MiB", "database_limits": "db=0 maxmemory=24mb"} {
			t.Run(setting+"/"+shards, func(t *testing.T) {
				settings := map[string]string{"eviction_policy": "noeviction", "worker_threads": shards, setting: limit}
				c := familykit.Serve(t, settings, embedded.Families()...).Dial(t)
				for _, add := range [][]string{{"RPUSH"}, {"SADD"}, {"HSET", "field"}, {"ZADD", "1"}} {
					for n := 0; ; {
						// The last of these passes the limit by more than the keeper frees in one round trip.
						command := []string{add[0], "large"}
						for end := n + 20000; n < end; n++ {
							if add[0] == "HSET" {
								command = append(command, strconv.Itoa(n), member)
							} else {
								command = append(append(command, add[1:]...), fmt.Sprint(n, member))
							}
						}
						if reply := testkit.Ask(t, c, command...); strings.Contains(reply, "OOM") {
							break
						}
					}
					testkit.Must(t, c, "DEL", "large")
					testkit.Expect(t, c, "OK", "SET", "next", "value")
				}
			})
		}
	}
}
