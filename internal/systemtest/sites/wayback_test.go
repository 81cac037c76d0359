package sites

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
)

// Each write of the peer takes a note out of its pack, which the last release cannot replay from an AOF.
func TestLastReleaseStartsAfterShutdownSaveBesideAPeerThatWrites(t *testing.T) {
	const keys = 50_000
	all := startSites(t, 2)
	back, peer := all[0], all[1]
	testkit.Load(t, peer.Conn, keys, setKey)
	settled(all...)
	var stopped atomic.Bool
	var writing sync.WaitGroup
	writer := testkit.Connect(t, peer.server)
	writing.Go(func() {
		for i := 0; i < keys && !stopped.Load(); i++ {
			_, _ = writer.Do("SET", setKey(i)[1], "new")
		}
	})
	back.await(`"new"`, "GET", setKey(100)[1])
	_ = back.Send("SHUTDOWN", "SAVE")
	_, err := back.server.Wait(patience)
	stopped.Store(true)
	if writing.Wait(); err != nil {
		t.Fatal(err)
	}
	back.program = testkit.LastReleaseBinary(t)
	back.start()
	testkit.Expect(t, back, fmt.Sprint("(integer) ", keys), "DBSIZE")
}
