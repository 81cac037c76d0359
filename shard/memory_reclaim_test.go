package shard

import (
	"fmt"
	"testing"

	"hyperkv/shard/object"
)

// The keeper only reviews here, as one does that long jobs leave little time.
func TestWritesFreeDeletedCollectionsThatShareSlabs(t *testing.T) {
	const limit, hashes, fields, valueBytes = 24 << 20, 16, 10_000, 256 << 10
	s := newTester(t, 1, false, Hooks{})
	sh := s.Shards[0]
	s.SetLimit(Limit{MaxMemory: limit, Rules: s.Rules()})
	s.run(0, func(c *Call) error {
		for i := range hashes * fields {
			key := fmt.Append(nil, "hash", i%hashes)
			c.Begin(0, nil)
			v, _ := c.DB.OpenForWrite(key, object.Hash)
			if v == nil {
				encoding, root := object.EmptyHash(c.Limits())
				v = c.DB.Create(key, object.Hash, encoding, root, 0)
			}
			h := object.HashOf(v, c.Limits(), c.Now)
			h.Set(fmt.Appendf(nil, "%08d", i), make([]byte, 80), 0)
		}
		for i := range hashes {
			key := fmt.Append(nil, "hash", i)
			c.DB.Delete(key, c.DB.Peek(key))
		}
		return c.Reply.OK()
	})
	for i := range limit / valueBytes * 3 / 4 {
		s.run(0, func(c *Call) error {
			sh.publishFootprint()
			sh.publishBalances()
			if taken := s.Balances().Sum(); i == 0 && sh.footprint.unswept < limit/2 || taken > limit+limit/8 {
				t.Fatalf("after %d values, the accounts are %v", i, s.Balances())
			}
			c.MakeRoom()
			c.DB.Set(fmt.Append(nil, "string", i), make([]byte, valueBytes), 0)
			return c.Reply.OK()
		})
	}
}
