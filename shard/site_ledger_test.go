package shard

import (
	"bytes"
	"testing"
	"time"

	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A partialScribe covers all keys but those with a prefix.
type partialScribe struct{ uncovered string }

func (partialScribe) Before(Deed, int, []byte, uint64, keyspace.Entry) object.MemberObserver {
	return nil
}
func (partialScribe) Increments()                 {}
func (partialScribe) Drains()                     {}
func (partialScribe) Again(int, []byte, []byte)   {}
func (partialScribe) IsArriving(int, []byte) bool { return false }
func (partialScribe) AwaitsCopy([]byte) bool      { return false }
func (partialScribe) Close()                      {}
func (partialScribe) Site() int                   { return 1 }
func (p partialScribe) Covers(key []byte) bool    { return !bytes.HasPrefix(key, []byte(p.uncovered)) }

func TestKeysThatNoScribeCoversAreNotEvicted(t *testing.T) {
	s, cold, warm, _ := coldAndWarm(t)
	cold.Do(func() {
		cold.HideStrays(true)
		cold.SetScribe(partialScribe{"cold1"})
	})
	count := func() (n int) {
		cold.Do(func() {
			for cursor, more := uint64(0), true; more; more = cursor != 0 {
				cursor = cold.databases[0].Scan(cursor, func(e keyspace.Entry) {
					if cold.spares(e.Key()) {
						n++
					}
				})
			}
		})
		return n
	}
	before := count()
	s.writeOn(warm, "new", 900)
	if after := count(); after != before || before == 0 || cold.stats.evicted == 0 {
		t.Errorf("%d of %d such keys are left, and %d were evicted", after, before, cold.stats.evicted)
	}
}

// A tombstoneScribe writes an entry of the ledger for each key that is removed, as a site does.
type tombstoneScribe struct {
	partialScribe
	shard   *Shard
	removed [][]byte
}

func (s *tombstoneScribe) Before(deed Deed, _ int, key []byte, _ uint64, _ keyspace.Entry) object.MemberObserver {
	if deed == Removes {
		s.removed = append(s.removed, bytes.Clone(key))
	}
	return nil
}

func (s *tombstoneScribe) Close() {
	for _, key := range s.removed {
		s.shard.ledgerForWrite(LedgerFirst).PutBytes(Hash(key), key, []byte("removed"), 0, 0)
		s.shard.touch(LedgerFirst)
	}
	s.removed = nil
}

// What an eviction adds to the ledger is no write for which the shard has to evict again.
func TestSuddenExcessDoesNotEmptyTheShardOfASite(t *testing.T) {
	const writes = 20
	s, cold, warm, limit := coldAndWarm(t)
	warm.Do(func() { warm.SetScribe(&tombstoneScribe{partialScribe: partialScribe{"none"}, shard: warm}) })
	l := *s.limit.Load()
	l.Bytes, l.Background = limit/2, limit/2
	s.SetLimit(l)
	if !cold.Enter() {
		t.Fatal("the turn is not free")
	}
	defer cold.Exit()
	s.writeOn(warm, "new", writes)
	if evicted := warm.stats.evicted; evicted < writes/2 || evicted > 2*writes {
		t.Errorf("%d writes have evicted %d warm keys", writes, evicted)
	}
}

func TestKeysThatNoScribeCoversDoNotExpire(t *testing.T) {
	s := newTester(t, 1, false, Hooks{})
	only, key := s.Shards[0], []byte("stray")
	left := func(scribe Scribe) (keys int) {
		only.Do(func() {
			only.SetScribe(scribe)
			s.execute(only.Call(), 0, func(c *Call) error { return c.Reply.Bool(c.DB.Peek(key).Exists()) })
			only.expireSlice()
			keys = only.databases[0].Len()
		})
		return keys
	}
	only.Do(func() {
		only.SetScribe(partialScribe{"stray"})
		s.execute(only.Call(), 0, func(c *Call) error {
			c.DB.Set(key, key, c.Now+1000)
			return c.Reply.OK()
		})
	})
	s.clock.Advance(time.Minute)
	if uncovered, covered := left(partialScribe{"stray"}), left(partialScribe{"other"}); uncovered != 1 || covered != 0 {
		t.Errorf("%d keys are left while it is not covered, and %d once it is", uncovered, covered)
	}
}
