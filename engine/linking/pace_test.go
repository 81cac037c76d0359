package linking

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/engine"
	texts "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/merging"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

// openSite starts site 1 or 2 of two, with so many shards. committed is called at each commit.
func openSite(t *testing.T, id int, ports [2]int, shards int, committed func(*engine.Engine)) *Site {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.FromMap(map[string]string{"host": "127.0.0.1", "worker_threads": strconv.Itoa(shards), "max_memory": strconv.Itoa(testMaxMemory),
		"site_id": strconv.Itoa(id), "site_port": strconv.Itoa(ports[id-1]), "site_peers": fmt.Sprintf("%d=127.0.0.1:%d", 3-id, ports[2-id])})
	must(err)
	e, err := engine.New(engine.Options{Config: c, Families: []engine.Family{texts.Family}})
	must(err)
	t.Cleanup(e.Close)
	s, err := Open(e, Options{})
	must(err)
	t.Cleanup(s.Close)
	for _, sh := range e.Shards.Shards {
		sh.Do(func() {
			_, err = s.Begin(sh, merging.PartitionsOf(sh), func(context.Context) error {
				committed(e)
				return nil
			})
		})
		must(err)
	}
	return s
}

func TestBacklogIsTakenNoFasterThanItIsCommitted(t *testing.T) {
	const keys, valueBytes = 2000, 10_000
	ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
	client, err := openSite(t, 1, ports, 1, func(*engine.Engine) {}).engine.NewClient()
	for i := 0; i < keys && err == nil; i++ {
		_, err = client.Do("SET", strconv.Itoa(i), strings.Repeat("v", valueBytes))
	}
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	var mu sync.Mutex
	var committed, mostAtOnce int64
	openSite(t, 2, ports, 1, func(e *engine.Engine) {
		mu.Lock()
		defer mu.Unlock()
		var taken int64
		sh := e.Shards.Shards[0]
		sh.Do(func() { taken = int64(sh.Call().DBAt(0).Len()) })
		committed, mostAtOnce = taken, max(mostAtOnce, taken-committed)
	})
	testkit.Eventually(t, "the backlog to arrive", func() bool {
		mu.Lock()
		defer mu.Unlock()
		if mostAtOnce*valueBytes > 2*uncommittedBytesMax {
			t.Fatalf("%d keys were taken between two commits", mostAtOnce)
		}
		return committed == keys
	})
}
