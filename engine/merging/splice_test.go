package merging

import (
	"strconv"
	"strings"
	"testing"
)

// The elements are so long that each edit inside the list is spliced. What a merge records is about what has changed.
func TestEditsInsideAListRewriteNothing(t *testing.T) {
	long := strings.Repeat("e", 40<<10)
	for seed := range uint64(20) {
		w := newWorld(t, seed, 2, "k")
		serial := 0
		next := func() string { serial++; return strconv.Itoa(serial) + long }
		for range 60 {
			w.sites[0].ask("RPUSH", "k", next())
		}
		w.exchange(w.sites...)
		for range 10 {
			before, added := len(w.sites[1].records), serial
			for range 1 + w.random.IntN(12) {
				s := w.anySite()
				switch some := s.ask("LINDEX", "k", strconv.Itoa(w.random.IntN(40)-20)); w.random.IntN(3) {
				case 0:
					s.ask("LREM", "k", "1", some)
				case 1:
					s.ask("LINSERT", "k", pick(w, "BEFORE", "AFTER"), some, next())
				default:
					s.ask(pick(w, "LPUSH", "RPUSH"), "k", next())
				}
				w.pass(ms)
			}
			w.exchange(w.sites...)
			pushed := 0
			for _, record := range w.sites[1].records[before:] {
				for _, e := range record {
					if e.Database == 0 && strings.HasSuffix(string(e.Args[0]), "PUSH") {
						pushed += len(e.Args) - 2
					}
				}
			}
			if pushed > serial-added+2 {
				w.fail("site 2 has pushed %d elements for %d new ones", pushed, serial-added)
			}
			w.anySite().restart(0)
		}
		w.end()
		w.close()
	}
}
