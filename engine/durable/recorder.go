package durable

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/persist/journal"
	"hyperkv/shard"
)

// A recorder hands units to a journal. A unit that ran on several shards goes only to the logs of the keys that its
// effects name. That includes keys that are only read, since a replay of SUNIONSTORE reads its sources again.
type recorder struct {
	engine  *engine.Engine
	journal *journal.Journal
	// splitters has one for each shard, made on first use. A unit uses that of its first shard, under that shard's turn.
	splitters []*splitter
}

func newRecorder(e *engine.Engine, j *journal.Journal) *recorder {
	return &recorder{engine: e, journal: j, splitters: make([]*splitter, len(e.Shards.Shards))}
}

// record is a shard.EffectSink. Only a unit of one shard has packed effects.
func (r *recorder) record(held []*shard.Shard, effects []effect.Effect) {
	if len(held) == 1 {
		r.journal.RecordUnit([]int{held[0].Index}, effects)
		return
	}
	s := r.splitters[held[0].Index]
	if s == nil {
		s = &splitter{engine: r.engine, partOf: make([]int32, len(r.splitters))}
		r.splitters[held[0].Index] = s
	}
	defer s.reset(held)
	s.begin(held)
	for _, e := range effects {
		if !s.add(e) {
			s.joint = true
			for _, sh := range held {
				s.part(sh.Index)
			}
			break
		}
	}
	if s.joint || !r.journal.RecordSplit(s.parts) {
		r.journal.RecordUnit(s.shards, effects)
	}
}

// A splitter divides the effects of one unit by shard. Its memory is reused from unit to unit.
type splitter struct {
	engine *engine.Engine
	// partOf has for each shard notHeld, noPart, or the number of its part counted from firstPart.
	partOf []int32
	// shards, parts and args have an element for each shard that the unit concerns. args backs the divided effects.
	shards []int
	parts  []journal.Part
	args   []partArgs
	// joint says that an effect spans shards and cannot be divided. Only shards is of use then.
	joint bool

	effects   int // added so far
	positions []int
}

const notHeld, noPart, firstPart = 0, 1, 2

type partArgs struct {
	args [][]byte
	// The last divided effect of the part came from the effect with this number, and begins at args[from].
	effect, from int
}

// splitterKeeps is the most effects or arguments of one part, and the most keys of one effect, whose memory is reused.
const splitterKeeps = 256

func (s *splitter) begin(held []*shard.Shard) {
	for _, sh := range held {
		s.partOf[sh.Index] = noPart
	}
}

// add adds an effect. It returns false if the effect concerns all shards that are held.
func (s *splitter) add(e effect.Effect) bool {
	positions, step, named := s.engine.EffectKeys(e.Args, s.positions[:0])
	s.positions = positions
	s.effects++
	if !named {
		return false
	}
	first := 0
	for i, at := range positions {
		key := e.Args[at]
		index := s.engine.Shards.Router.IndexOf(key, shard.Hash(key))
		if s.partOf[index] == notHeld {
			return false
		}
		switch part := s.part(index); {
		case s.joint:
		case step > 0:
			s.addKey(part, e, e.Args[at:at+step])
		case i == 0:
			first = part
			s.parts[part].Effects = append(s.parts[part].Effects, e)
		case part != first:
			s.joint = true
		}
	}
	return true
}

// part returns the number of a shard's part, which it begins if there is none.
func (s *splitter) part(index int) int {
	if s.partOf[index] == noPart {
		n := len(s.shards)
		s.shards, s.partOf[index] = append(s.shards, index), int32(firstPart+n)
		s.parts, s.args = slices.Grow(s.parts, 1)[:n+1], slices.Grow(s.args, 1)[:n+1]
		s.parts[n].Shard = index
	}
	return int(s.partOf[index] - firstPart)
}

// addKey adds a key with its arguments to a part's share of a divided effect.
func (s *splitter) addKey(part int, e effect.Effect, keyArgs [][]byte) {
	p, a := &s.parts[part], &s.args[part]
	if a.effect != s.effects {
		a.effect, a.from, a.args = s.effects, len(a.args), append(a.args, e.Args[0])
		p.Effects = append(p.Effects, effect.Effect{Database: e.Database})
	}
	a.args = append(a.args, keyArgs...)
	p.Effects[len(p.Effects)-1].Args = a.args[a.from:]
}

// reset forgets the unit, whose arguments were borrowed.
func (s *splitter) reset(held []*shard.Shard) {
	for _, sh := range held {
		s.partOf[sh.Index] = notHeld
	}
	for i := range s.parts {
		s.parts[i].Effects, s.args[i] = emptied(s.parts[i].Effects), partArgs{args: emptied(s.args[i].args)}
	}
	s.shards, s.parts, s.args, s.positions = s.shards[:0], s.parts[:0], s.args[:0], emptied(s.positions)
	s.joint, s.effects = false, 0
}

func emptied[T any](s []T) []T {
	if cap(s) > splitterKeeps {
		return nil
	}
	clear(s)
	return s[:0]
}
