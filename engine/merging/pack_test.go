package merging

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
)

// packedNotes counts the entries of all packs.
func (s *site) packedNotes() (n int) {
	s.each(func(b *Book) {
		for database := range b.reader.Databases() {
			b.reader.DBAt(tableOf(database, packsTable)).EachOf(b.shard, func(e keyspace.Entry) {
				if name := e.Key(); name[len(name)-1] != 0 { // no bucket's number
					return
				}
				for _, entry := range ledger.Bucket(e.Bytes()).Entries {
					if entry.Print() != 0 {
						n++
					}
				}
			})
		}
	})
	return n
}

// checkPacks checks that each packed note is that of a live string or member which has no other.
func (s *site) checkPacks() {
	live := 0
	s.each(func(b *Book) {
		for w := new(dataWalk); w.step(b, func(p *partition, database int, name []byte) {
			k := b.open(database, name, p)
			if k.loadHead(); k.packedHead != nil {
				live++
			}
			for _, member := range k.shownNames(nil) {
				if k.loadMember(member, &k.place) != nil {
					live++
				}
			}
		}); {
		}
	})
	if packed := s.packedNotes(); packed != live {
		s.fail("site %d has %d packed notes, of which %d are live", s.number, packed, live)
	}
}

func (s *site) ledgerBytes() (bytes int64) {
	s.each(func(b *Book) { bytes += b.Status().Bytes })
	return bytes
}

func TestStableValuesKeepAtMostSixteenBytes(t *testing.T) {
	count := testkit.Size(100_000, 20_000)
	for _, command := range []string{"SET {k}:%012d a-value", "SADD {k} %010d-", "HSET {k} field:%d value", "ZADD {k} 1 member:%d", "XADD {k} * job %d"} {
		w := newWorld(t, 1, 2, "{k}")
		w.settle(w.sites...)
		var words [5]any
		for i := range count {
			var args [5]string
			for j := range words {
				words[j] = &args[j]
			}
			n, _ := fmt.Sscan(fmt.Sprintf(command, i), words[:]...)
			w.sites[0].ask(args[:n]...)
		}
		w.settle(w.sites...)
		for _, s := range w.sites {
			if packed, bytes := s.packedNotes(), s.ledgerBytes(); packed != count || bytes > int64(16*count) {
				t.Errorf("%s: site %d has %d packed notes in %d bytes", command, s.number, packed, bytes)
			}
		}
		w.sites[1].ask("FLUSHALL")
		w.settle(w.sites...)
		for _, s := range w.sites {
			if packed, bytes := s.packedNotes(), s.ledgerBytes(); packed != 0 || bytes > int64(count/10) {
				t.Errorf("%s: after FLUSHALL, site %d has %d packed notes in %d bytes", command, s.number, packed, bytes)
			}
		}
		w.close()
	}
}

// The model is a map. The pack grows and shrinks, and the site restarts from its log.
func TestPackHasWhatWasAdded(t *testing.T) {
	w := newWorld(t, 1, 1, "k")
	s, model, random := w.sites[0], map[ledger.Print]string{}, rand.New(rand.NewPCG(1, 2))
	for _, addsPercent := range []int{90, 50, 3, 70, 0} {
		s.each(func(b *Book) {
			for i := 0; i < 20_000 && len(b.mine) > 0; i++ {
				p, print := b.openPack(b.mine[0], 0, shard.Hash(strconv.AppendInt(nil, random.Int64N(2000), 10)), nil)
				want, has := model[print]
				_, bucket := p.bucket(print.BucketIn(p.buckets))
				if _, entry := bucket.Find(print); has != (entry != nil) || has && string(entry.Stored()) != want {
					t.Errorf("the entry is %q, want %q", entry, want)
					return
				}
				if stored := strconv.Itoa(random.IntN(200_000_000)); random.IntN(100) >= addsPercent {
					p.remove(print)
					delete(model, print)
				} else if p.add(print, []byte(stored)) == has {
					t.Errorf("a print that is taken=%v is added", has)
				} else if !has {
					model[print] = stored
				}
			}
		})
		if s.restart(0); s.packedNotes() != len(model) {
			t.Errorf("%d entries are replayed, want %d", s.packedNotes(), len(model))
		}
	}
	if s.ledgerBytes() > 10_000 {
		t.Errorf("%d entries take %d bytes", len(model), s.ledgerBytes())
	}
	w.close()
}
