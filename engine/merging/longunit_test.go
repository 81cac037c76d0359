package merging

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/shard"
)

// An unsettledCounter is an Observer that counts the changes of which it has heard Before, and not yet After.
type unsettledCounter struct{ open, openMax, told, lasts int }

func (u *unsettledCounter) Before(*shard.Change) {
	u.open++
	u.openMax = max(u.openMax, u.open)
}

func (u *unsettledCounter) After(c *shard.Change) {
	if u.open, u.told = u.open-1, u.told+1; c.Last() {
		u.lasts++
	}
}

// sendings are the ways in which the keys that fill writes at site 1 come to site 2 in one message.
var sendings = map[string]func(w *world, fill func()){
	"as changes": func(w *world, fill func()) {
		w.tells("sync")
		fill()
	},
	"whole": func(w *world, fill func()) {
		fill()
		w.tells("settle")
		w.sites[1].restoreTo(0)
	},
}

func TestMergeOfManyKeysIsOneRecordAndHoldsLittleForEachKey(t *testing.T) {
	const keys, heldMax = 6000, 1100
	for name, send := range sendings {
		for _, command := range []string{"SET K v", "HSET K f v g w", "RPUSH K v w", "ZADD K 1 v", `JSON.SET K $ {"a":1}`} {
			t.Run(name+"/"+command, func(t *testing.T) {
				w := newWorld(t, 3, 2, "{k}0", "{k}1023", "{k}5999")
				w.backlog = 1 << 24
				send(w, func() {
					for i := range keys {
						w.sites[0].ask(strings.Fields(strings.Replace(command, "K", "{k}"+strconv.Itoa(i), 1))...)
					}
				})
				s, observer := w.sites[1], &unsettledCounter{}
				s.engine.Shards.NewExclusive().Run(false, func(c *shard.Call) { c.Observe(func(*shard.Shard) shard.Observer { return observer }) })
				s.listedMax = 0
				w.tells("sync")
				if s.listedMax > heldMax || observer.openMax > heldMax {
					t.Errorf("a unit has held %d effects and %d changes", s.listedMax, observer.openMax)
				}
				if observer.told != keys || observer.open != 0 || observer.lasts != 1 {
					t.Errorf("the observer has counted %+v", *observer)
				}
				if records := s.recordsWithData(); records != 1 {
					t.Errorf("the keys are in %d records", records)
				}
				s.restart(0)
				if size := s.ask("DBSIZE"); size != strconv.Itoa(keys) {
					t.Errorf("the log has brought back %s keys", size)
				}
				w.finish()
			})
		}
	}
}

func TestLongValuesAmongManyKeysAreLoggedAsTheyAre(t *testing.T) {
	w := newWorld(t, 3, 2, "{k}0")
	w.backlog = 1 << 25
	value := func(i int) string { return strings.Repeat(strconv.Itoa(i), 1+i/1000%2*1000) }
	sendings["whole"](w, func() {
		for i := 1000; i < 6000; i++ {
			w.sites[0].ask("SET", "{k}"+strconv.Itoa(i), value(i))
		}
	})
	w.tells("sync")
	w.sites[1].restart(0)
	for i := 1000; i < 6000; i++ {
		if key := "{k}" + strconv.Itoa(i); w.sites[1].ask("GET", key) != value(i) {
			t.Fatalf("%s has another value after a restart", key)
		}
	}
	w.finish()
}

// recordsWithData counts the records that change a database of clients.
func (s *site) recordsWithData() (count int) {
	for _, record := range s.records {
		for _, e := range record {
			if e.Database < shard.LedgerFirst {
				count++
				break
			}
		}
	}
	return count
}
