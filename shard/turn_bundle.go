package shard

import (
	"slices"

	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
)

// A Bundle holds the turns of several shards for a sequence of single-shard commands, for as long as no other goroutine
// wants a turn. The commands then run in their own order at the cost of one turn per shard. A Bundle is no transaction:
// it may end between any two commands.
//
// A goroutine that finds a turn taken notes the time in Set.contendedAt. That ends every Bundle before its next command,
// and no Bundle begins for calmNanos. So loops that run at the same time hold one turn each, and do not queue behind each
// other. Owned by one goroutine, which holds no other turn.
type Bundle struct {
	set         *Set
	shards      []*Shard
	contendedAt int64 // as of Enter
}

// calmNanos is for how long no turn must have been contended before a Bundle begins.
const calmNanos = 50_000

// noteContention is called by a goroutine that has found a turn taken. However many cores contend, they write the shared
// word only about twice in calmNanos.
func (set *Set) noteContention() {
	if now := clock.TakeStamp(); now.Since(clock.Stamp(set.contendedAt.Load())) >= calmNanos/2 {
		set.contendedAt.Store(int64(now))
	}
}

// Enter takes the turns of all shards with the given indexes, or of none. It never waits. After true, Exit has to follow.
func (b *Bundle) Enter(set *Set, indexes []int) bool {
	b.set, b.contendedAt = set, set.contendedAt.Load()
	if clock.TakeStamp().Since(clock.Stamp(b.contendedAt)) < calmNanos {
		return false
	}
	for _, i := range indexes {
		s := set.Shards[i]
		if !s.borrow() {
			set.noteContention()
			b.Exit()
			return false
		}
		s.bundle, b.shards = b, append(b.shards, s)
	}
	return true
}

// Allows reports whether the next command may run on one of the Bundle's shards. Work in the shard's mailbox comes first.
func (b *Bundle) Allows(s *Shard) bool {
	invariant.Yield("bundle.check")
	return s.mailbox.empty() && b.set.contendedAt.Load() == b.contendedAt
}

// Exit frees all turns, and only then runs the mailboxes, whose work may need several of these turns.
func (b *Bundle) Exit() {
	for _, s := range b.shards {
		s.publish()
		if s.bundle = nil; s.mailbox.first != nil {
			s.stranded.Store(true)
		}
		s.turn.Store(turnFree)
		invariant.Yield("turn.freed")
	}
	for _, s := range b.shards {
		if s.mailbox.arrived() || s.stranded.Load() {
			s.kick()
		}
	}
	b.shards = b.shards[:0]
}

// bundledWith reports whether the holder of some turns has the turn of s as well, in a Bundle.
func (s *Shard) bundledWith(held []*Shard) bool {
	return len(held) > 0 && held[0].bundle != nil && slices.Contains(held[0].bundle.shards, s)
}

// borrowBeside is borrow for the holder of some turns, whose Bundle may have the shard already. giveBackBeside has to follow.
func (s *Shard) borrowBeside(held []*Shard) bool { return s.bundledWith(held) || s.borrow() }

func (s *Shard) giveBackBeside(held []*Shard) {
	if s.bundledWith(held) {
		s.publish()
	} else {
		s.giveBack()
	}
}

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
