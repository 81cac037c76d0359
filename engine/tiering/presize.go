package tiering

import "hyperkv/shard"

// presize has each shard make its index ready for an even share of the keys of a checkpoint, which saves a start the
// work of growing it. trim is for when they have come, perhaps to other shards. A checkpoint does not tell how its keys
// are divided among several databases, so nothing is done for those.
func (s *Store) presize(keys uint64, databases map[uint64]int) (trim func()) {
	shards, only := s.engine.Shards.Shards, -1
	for _, number := range databases {
		if only >= 0 && number != only {
			return func() {}
		}
		only = number
	}
	if only < 0 {
		return func() {}
	}
	each := func(f func(*shard.Shard)) {
		for _, sh := range shards {
			sh.DoLong(func() { f(sh) })
		}
	}
	each(func(sh *shard.Shard) { sh.PresizeStored(only, int(keys)/len(shards)) })
	return func() { each(func(sh *shard.Shard) { sh.TrimStored(only) }) }
}
