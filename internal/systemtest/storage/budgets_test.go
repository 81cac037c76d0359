package storage

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestBackendThatFillsItsVolumeCanBeEmptied(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		for mode, flags := range map[string]string{
			"refuse":           "",
			"limit too high":   "--storage-max-disk 1gb",
			"nothing to evict": "--storage-when-full evict --eviction-policy volatile-lru",
		} {
			t.Run(mode, func(t *testing.T) {
				p := launch(t, name, systemtest.SmallDisk(t, "80m")+"/data", strings.Fields("--max-memory 64mb "+flags)...)
				jobs, reply := 0, ""
				for ; !strings.Contains(reply, "error"); jobs++ {
					reply = testkit.Ask(t, p.Conn, "RPUSH", "jobs", noise(jobs))
				}
				if stored := jobs * len(noise(0)); stored < 24<<20 || !strings.Contains(reply, "MISCONF The storage backend cannot be written: no space left on device, except") {
					t.Fatalf("after %d MiB: %s", stored>>20, reply)
				}
				p.do("LPOP jobs", "DEL jobs")
				p.awaitWrite("SET after room")
			})
		}
	})
}

func TestDiskCacheEvictsForItsIndex(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		const limit, dimensions = 64 << 20, 4096
		p := launchCache(t, name, quickDir(t), "--max-memory", strconv.Itoa(limit), "--worker-threads", "2")
		p.do(fmt.Sprint("FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE INT8 DISTANCE_METRIC L2 DIM ", dimensions))
		vectors := noise(0)
		testkit.Load(t, p.Conn, 3*limit/2/dimensions, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "v", vectors[i:][:dimensions]} })
		testkit.Eventually(t, "the index to fit", func() bool { return p.keys()*dimensions < limit })
		if keys := p.keys(); keys*dimensions < limit/8 {
			t.Errorf("%d keys are left", keys)
		}
	})
}
