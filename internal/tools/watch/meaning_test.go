package watch

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The share of memory is that of what counts towards max_memory, which used_memory is not.
func TestShareOfMemoryIsWhatCounts(t *testing.T) {
	f := func(info, wantNote string, wantAlerts int) {
		t.Helper()
		r := &reading{info: parseFields("maxmemory:1000 maxmemory_policy:noeviction "+info, " ", ":")}
		if note := newChange(r, r).figures()[2].Note; !strings.HasPrefix(note, wantNote) || len(alerts(r.info)) != wantAlerts {
			t.Errorf("%s: %q, %q", info, note, alerts(r.info))
		}
	}
	f("used_memory:1200 used_memory_counted:100", "10% of", 0)
	f("used_memory:400 used_memory_counted:950", "95% of", 1) // a node whose own shards are full
	f("used_memory:1200 mem_not_counted_for_evict:1000", "20% of", 0)
}

func TestAlertsTellFullFromNearlyFull(t *testing.T) {
	for info, want := range map[string]string{
		"used_memory_counted:950": "nearly full", "used_memory_counted:1001": "is full", "connected_clients:9": "close to", "connected_clients:10": "is at",
		"used_memory_counted:1001 maxmemory_policy:volatile-lru db3:keys=5,expires=0":                     "only keys with a TTL",
		"used_memory_counted:1001 maxmemory_policy:volatile-lru db3:keys=5,expires=1 connected_clients:9": "close to",
	} {
		got := alerts(parseFields("maxmemory:1000 maxmemory_policy:noeviction maxclients:10 "+info, " ", ":"))
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: %q", info, got)
		}
	}
}

func TestOwnCommandsAreNotInTheSlowLog(t *testing.T) {
	s := testkit.StartBinary(t)
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "CONFIG", "SET", "slowlog-log-slower-than", "0")
	testkit.Must(t, c, "INFO", "server")
	w := watching(t, s, "", "")
	for range 2 {
		p, err := w.Look(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if text := shown(p); !strings.Contains(text, "slow1: INFO server") || strings.Contains(text, "slow3:") {
			t.Errorf("want the user's two commands in%s", text)
		}
	}
	testkit.Expect(t, c, "(integer) 2", "SLOWLOG", "LEN")

	// The name hides no other command.
	testkit.Must(t, c, "CLIENT", "SETNAME", "hyperkv-watcher")
	testkit.Must(t, c, "KEYS", "*")
	if last := testkit.Ask(t, c, "SLOWLOG", "GET", "1"); !strings.Contains(last, "KEYS") {
		t.Error("the last entry is", last)
	}
}
