package storage

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestLargeValueIsInMemoryOnce(t *testing.T) {
	testkit.Slow(t)
	// The value is nearly the largest that the limit allows, because the buffers of checkpoints are shares of the limit. With them, the
	// process takes up to 100 MiB beside the value, and that has to be clearly less than a second copy.
	const limit, valueBytes = 256 << 20, 120 << 20
	filled := func(command string) func(p process) {
		return func(p process) {
			testkit.Load(p.t, p.Conn, valueBytes/10_000, func(i int) []string {
				return strings.Fields(strings.NewReplacer("@", element(i, 10_000), "#", fmt.Sprint(i)).Replace(command))
			})
			p.do("RENAME k old", "RENAME old k") // which is a new value to the backend
		}
	}
	for _, v := range []struct {
		name string
		make func(p process)
		// load needs the whole value, at the latest in its last command.
		load []string
	}{
		{"string", func(p process) { p.do(fmt.Sprint("SETRANGE k ", valueBytes, " end")) }, []string{"GETRANGE k 0 1"}},
		{"bloom", func(p process) { p.do(fmt.Sprint("BF.RESERVE k 0.001 ", valueBytes/2)) }, []string{"BF.EXISTS k x"}},
		{"hash", filled("HSET k # @"), []string{"HGET k 1", "HKEYS k"}},
		{"set", filled("SADD k @"), []string{"SINTERCARD 2 k other"}},
	} {
		t.Run(v.name, func(t *testing.T) {
			eachReal(t, func(t *testing.T, name string) {
				testkit.Rotate(t)
				p := launch(t, name, t.TempDir(), "--max-memory", fmt.Sprint(limit), "--worker-threads", "1")
				peak := watchProcess(t, p.Process)
				during := func(when string, f func()) {
					f()
					if t.Logf("%s: %d MiB", when, peak()>>20); peak() > valueBytes*19/10 && !testkit.RaceEnabled {
						t.Errorf("%s: the process has taken %d MiB", when, peak()>>20)
					}
					peak = watchProcess(t, p.Process)
				}
				during("stored", func() {
					v.make(p)
					p.do("DEBUG DEMOTE")
					testkit.Eventually(t, "the value's memory to be free", func() bool { return anonymousBytes(p.Process) < valueBytes*2/3 })
				})
				during("loaded", func() { p.do(v.load...) })
			})
		})
	}
}
