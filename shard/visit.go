package shard

import "hyperkv/internal/invariant"

// Patience is how long VisitEach waits while none of its shards becomes free. It counts looks at a turn, each of
// which takes a few nanoseconds.
type Patience int

const (
	// NoPatience is for a caller that waits for a mailbox anyway.
	NoPatience Patience = 0
	// ShortPatience is about 2 µs, which is what it costs to post a job and to be called back.
	ShortPatience Patience = 1 << 10
	// longPatience is for a caller that would have to stop several shards otherwise.
	longPatience = 8 * ShortPatience
	// failedEnterLooks is how many looks a failed Enter counts for.
	failedEnterLooks = 64
)

// VisitEach calls visit with the turn of each given shard, one shard at a time, after the shard's mailbox has run. It
// skips busy shards and revisits them. It returns the indexes of the shards that have stayed busy, in the memory of
// indexes. The caller holds no turn.
func (set *Set) VisitEach(indexes []int, patience Patience, visit func(*Shard)) (busy []int) {
	for looks, first := Patience(0), true; ; first = false {
		busy = indexes[:0]
		for _, i := range indexes {
			switch s := set.Shards[i]; {
			case !first && !s.Idle():
				if looks++; invariant.Enabled && looks%ShortPatience == 0 {
					invariant.Yield("set.revisit")
				}
			case s.Enter():
				visit(s)
				s.Exit()
				looks = 0
				continue
			default:
				looks += failedEnterLooks
			}
			busy = append(busy, i)
		}
		if indexes = busy; len(busy) == 0 || !first && (looks >= patience || set.oneProcessor.Load()) {
			return busy
		}
	}
}
