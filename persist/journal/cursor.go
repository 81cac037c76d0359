package journal

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// A Cursor is the position of a running replay. A checkpoint can store that position with the dataset, and a later replay
// from there plays exactly the units that the dataset lacks:
//
//  1. Open makes the logs and the ends of their replay durable. Before that, a crash could take records that were played.
//     It needs Options.Resumable.
//  2. Replay gets the Cursor in its options, and gives each Player a Step with each unit.
//  3. The player applies the unit inside Step.Apply, which advances the position. A joint unit advances all its logs at once.
//  4. Pause waits until no unit is being applied, and returns the position. No unit begins until Resume.
//
// The logs are replayed side by side, so the position is no moment: it may lie between the parts of a split unit, and
// the dataset at the position is one that no client has seen. Only the rest of the replay makes that dataset whole.
//
// Safe for concurrent use.
type Cursor struct {
	// applying is held for reading while a unit is applied, and for writing from Pause to Resume.
	applying sync.RWMutex
	// at is nil before the first generation of a replay from the journal's beginning. Each element of at.Next belongs to
	// whoever applies a unit of that log.
	at *Position
	// failed says that a unit may be half applied.
	failed atomic.Bool
}

// NewCursor returns a Cursor for a replay with these options. It returns nil if that replay cannot be resumed from its
// middle, because the rules of a generation depend on what was replayed before. That is so in a
// generation that is not Linked.
func NewCursor(o Options) (*Cursor, error) {
	m, err := readMeta(o.Disk, o.Dir)
	if err != nil || slices.ContainsFunc(m.Generations, func(g generation) bool { return o.replays(g) && !g.Linked }) {
		return nil, err
	}
	return &Cursor{at: o.From.clone()}, nil
}

func (p *Position) clone() *Position {
	if p == nil {
		return nil
	}
	return &Position{Identity: p.Identity, Generation: p.Generation, Next: slices.Clone(p.Next)}
}

// A Step advances a Cursor over one unit, or over one part of a split unit. The zero Step has no Cursor.
type Step struct {
	cursor *Cursor
	record place
	// markers are the other records of a joint unit.
	markers []place
}

// HasCursor reports whether Pause waits for the end of Apply.
func (s Step) HasCursor() bool { return s.cursor != nil }

// Apply calls apply, which applies the whole unit, while the Cursor is not paused. apply must not wait for anybody who
// calls Pause. If apply fails, the dataset may have half of the unit: then all later calls of Apply and Pause fail too.
func (s Step) Apply(apply func() error) error {
	c := s.cursor
	if c == nil {
		return apply()
	}
	c.applying.RLock()
	defer c.applying.RUnlock()
	if c.failed.Load() {
		return errStopped
	}
	if err := apply(); err != nil {
		c.failed.Store(true)
		return err
	}
	c.at.Next[s.record.log] = s.record.lsn + 1
	for _, marker := range s.markers {
		c.at.Next[marker.log] = marker.lsn + 1
	}
	return nil
}

var errHalfApplied = errors.New("the replay of the journal has failed in the middle of a unit")

// Pause returns the position up to which the dataset has been replayed, for Options.From. The dataset stays at that position
// until Resume, which is called unless there is an error.
func (c *Cursor) Pause() (*Position, error) {
	c.applying.Lock()
	if c.failed.Load() {
		c.applying.Unlock()
		return nil, errHalfApplied
	}
	return c.at.clone(), nil
}

// Resume lets the replay go on.
func (c *Cursor) Resume() { c.applying.Unlock() }

// enter moves the position to where the replay of a generation begins. All earlier generations have been played.
func (c *Cursor) enter(identity string, g generation, from []uint64) {
	if c == nil {
		return
	}
	c.applying.Lock()
	defer c.applying.Unlock()
	c.at = &Position{Identity: identity, Generation: g.Number, Next: slices.Clone(from)}
}
