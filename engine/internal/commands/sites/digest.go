package sites

import (
	"hyperkv/engine"
	"hyperkv/engine/merging"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
)

const errStopping resp.Error = "ERR the server is stopping"

// CRDT.DIGEST [partition]
func startDigest(s *engine.Session, c *engine.Command, args [][]byte) bool {
	e := s.Engine()
	partitions, _ := partitionsOf(args) // Check has passed
	engine.StartInSteps(s, c, args, func(shards []*shard.Shard, w *resp.Writer) error {
		if !isSite(e.Shards) {
			return errNoSite
		}
		var sum uint64
		for _, sh := range shards { // one at a time, since each may hold a whole value from disk
			part, err := digestInSteps(e, sh, partitions)
			if err != nil {
				return err
			}
			sum += part
		}
		return w.Int(int64(sum))
	})
	return true
}

func digestInSteps(e *engine.Engine, sh *shard.Shard, partitions merging.PartitionSet) (uint64, error) {
	var d *merging.Digester
	if !e.DoOnShard(sh, func() {
		if b, leads := sh.Scribe().(*merging.Book); leads {
			d = b.NewDigester(partitions)
		}
	}) {
		return 0, errStopping
	} else if d == nil {
		return 0, nil
	}
	for {
		var more bool
		var err error
		if e.Shards.LongAhead(); !e.DoOnShard(sh, func() { more, err = d.Step() }) {
			return 0, errStopping
		} else if !more {
			return d.Sum(), err
		}
		d.Read()
	}
}

// digest is CRDT.DIGEST inside a transaction, which holds the turns anyway.
func digest(c *shard.Call) error {
	partitions, err := partitionsOf(c.Args)
	if err != nil {
		return err
	}
	if !isSite(c.Set()) {
		return errNoSite
	}
	var sum uint64
	for _, s := range c.Shards() {
		if b, leads := s.Scribe().(*merging.Book); leads {
			sum += b.Digest(partitions)
		}
	}
	return c.Reply.Int(int64(sum))
}

func partitionsOf(args [][]byte) (set merging.PartitionSet, err error) {
	first, last := int64(0), int64(slot.Partitions-1)
	if len(args) > 2 {
		return set, resp.ErrSyntax
	} else if len(args) == 2 {
		var ok bool
		if first, ok = resp.ParseInt(args[1]); !ok || first < 0 || first > last {
			return set, errPartition
		}
		last = first
	}
	for number := first; number <= last; number++ {
		set.Add(int(number))
	}
	return set, nil
}
