package engine

import (
	"strings"
	"testing"

	"hyperkv/engine/internal/users"
)

// What a client calls itself and which prefixes it tracks is its memory, and the logs that outlive it keep little.
func TestNamesOfClientsAreCounted(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	s := connect(t, e).session
	long := strings.Repeat("n", 1<<20)
	s.SetName(long)
	s.SetLibrary(&long, &long)
	s.Track(TrackingOptions{Broadcast: true, Prefixes: [][]byte{[]byte(long)}})
	if held := e.clients.bytes.Load(); held < 4<<20 {
		t.Errorf("the client holds %d bytes", held)
	}
	e.Refusals.Add(s, &Refusal{Why: users.NoLogin, User: long}, AtTop)
	e.Slowlog.add(e, s, e.Table.Find("get"), [][]byte{[]byte("get")}, 1)
	client := e.Refusals.Latest(1)[0].Client
	for _, name := range []string{client.Name, client.LibName, client.LibVersion, e.Slowlog.Get(1)[0].Name} {
		if len(name) != refusedBytesMax {
			t.Errorf("a log keeps %d bytes of a name", len(name))
		}
	}
	if client.Tracking.Prefixes != nil {
		t.Error("ACL LOG keeps the prefixes")
	}
	s.Closed(nil)
	e.exactClientBytes()
	if held := e.clients.bytes.Load(); held != 0 {
		t.Errorf("%d bytes stay", held)
	}
}
