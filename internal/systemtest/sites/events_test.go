package sites

import (
	"testing"

	"hyperkv/internal/testkit"
)

// A site names the fields that another site has changed, and sends no event about its CRDT metadata.
func TestFieldEventsOfOtherSites(t *testing.T) {
	all := startSites(t, 2, "--notify-keyspace-events", "hS")
	listener := testkit.Connect(t, all[1].server)
	testkit.Must(t, listener, "PSUBSCRIBE", "*")
	f := func(command string, want ...string) {
		t.Helper()
		all[0].do(command)
		for _, message := range want {
			v, err := listener.Receive(patience)
			if err != nil || v.Elems[2].Text() != "__subkeyspace@0__:h" || v.Elems[3].Text() != message {
				t.Fatalf("%s: %v, %v; want %s", command, v, err, message)
			}
		}
	}
	f("HSET h a 1 bb 2", "hset|1:a,2:bb")
	f("HINCRBY h a 5", "hset|1:a")
	f("HSETEX h FIELDS 1 c 3 EX 1000", "hset|1:c", "hexpire|1:c")
	f("HDEL h none bb", "hdel|2:bb")
}
