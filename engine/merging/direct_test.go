package merging

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// state is all that the sites show and have noted of their keys, and what their merges have run and counted.
func (w *world) state() (lines []string) {
	for _, s := range w.sites {
		var ran uint64
		s.each(func(b *Book) { ran += b.key.ran })
		lines = append(lines, fmt.Sprintf("site %d has run %d commands for merges, and counts %+v", s.number, ran, s.bookCounts()))
		for _, key := range w.keys {
			lines = append(lines, s.ask("PEXPIRETIME", key)+" "+s.describe(key))
		}
	}
	return lines
}

// Two worlds live the same story, one without direct.go. The commands that a merge runs make its events, and end a WATCH.
func TestDirectApplyEqualsMerge(t *testing.T) {
	from := strings.Split("SET K M,SET K M,SET K N,SET K N PX T,SET K M PX T,SET K M KEEPTTL,MSET K N L M,APPEND K N,INCR K,DEL K,"+
		"PEXPIRE K T,PERSIST K,SADD K M,HINCRBY K M N,PFADD K M,RENAME K L,DEL K L,RPUSH K M,ZADD K N M,HSET K M N,HPEXPIRE K T FIELDS 1 M,"+
		"XADD K * M N,XGROUP CREATE K M 0 MKSTREAM,JSON.SET K . [1],BF.ADD K M,CMS.INITBYDIM K 2 2", ",")
	for seed := *firstStory; seed < *firstStory+*stories/2; seed++ {
		var worlds [2]*world
		for i := range worlds {
			worlds[i] = newWorld(t, seed, 2+int(seed%2), storyKeys...)
			worlds[i].skew()
		}
		direct, merged := worlds[0], worlds[1]
		for range 200 {
			for _, s := range merged.sites { // each time, because sites restart
				s.each(func(b *Book) { b.neverDirect = true })
			}
			for _, s := range direct.sites {
				s.each(func(b *Book) { b.removesUnread = true })
			}
			for _, w := range worlds {
				switch n := w.random.IntN(20); { // no scripts: whether a script restarts, and takes more dots, depends on timing
				case n < 8:
					w.anySite().do(w.anyCommand(from)...)
				case n < 10:
					w.pass(time.Duration(w.random.IntN(20)) * ms)
				case n < 11:
					w.anySite().expire()
				case n < 12 && w.random.IntN(4) == 0: // which then takes whole partitions
					w.anySite().restoreTo(0)
				default:
					w.weather()
				}
			}
			want := merged.state()
			for i, got := range direct.state() {
				if got != want[i] {
					direct.fail("seed %d:\n%s\nbut by merges:\n%s", seed, got, want[i])
				}
			}
		}
		direct.close()
		merged.close()
	}
}

// One frame has many partitions and several units. Site 1 writes each key twice, and site 3 has only the first write. Wherever site 2
// is killed, the first write must not come back from site 3 beside the second.
func TestKillBetweenFramesRevivesNothing(t *testing.T) {
	var keys []string
	for i := range 12 {
		keys = append(keys, "k"+strconv.Itoa(i))
	}
	second := strings.Repeat("v", unitBytes/3)
	for lost, records := 0, 1; lost <= records; lost++ {
		w := newWorld(t, 1, 3, keys...)
		writer, receiver, relay := w.sites[0], w.sites[1], w.sites[2]
		for _, key := range keys {
			relay.do("SET", key, "first")
		}
		w.exchange(writer, relay)
		for _, key := range keys {
			writer.ask("SET", key, second)
		}
		before := len(receiver.records)
		w.carry(writer, receiver, allSteps)
		if records = len(receiver.records) - before; records < len(keys)/3 {
			w.fail("the keys have arrived in %d units", records)
		}
		receiver.restart(lost)
		var had []string
		for _, key := range keys {
			if receiver.show(key) == second {
				had = append(had, key)
			}
		}
		w.carry(relay, receiver, allSteps)
		for _, key := range had {
			if noted := receiver.describe(key); strings.Contains(noted, "first") {
				w.fail("without %d records, %s has\n%s", lost, key, noted)
			}
		}
		w.finish()
	}
}

func TestQuietLedgerStillEmpties(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	first := w.sites[0]
	for i := range 2000 {
		first.ask("SET", "{k}"+strconv.Itoa(i), strings.Repeat("v", 400))
	}
	w.settle(w.sites...)
	step := func() {
		first.ask("SET", "k", "hot")
		w.exchange(w.sites...)
		for _, s := range w.sites {
			s.advance(true)
		}
	}
	expect := func(when string, least, most int) {
		t.Helper()
		if n := first.noted(); n < least || n > most {
			w.fail("%s the ledger has %d changes to sweep, want %d to %d", when, n, least, most)
		}
	}
	w.tells("1 SET {k}once a")
	w.pass(2 * packAfterMillis * ms)
	for range sweepStepsMax / 2 {
		step()
	}
	expect("while a sweep is postponed", 2, 2)
	for range sweepStepsMax / 2 {
		step()
	}
	expect("after the longest wait", 1, 1)
	for i := range 2000 {
		first.ask("SET", "{k}new"+strconv.Itoa(i), strings.Repeat("w", 400))
	}
	w.pass(2 * packAfterMillis * ms)
	for range 8 {
		step()
	}
	expect("after many writes", 1, 1)
	w.settle(w.sites...)
	expect("at rest", 0, 0)
	w.finish()
}
