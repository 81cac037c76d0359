package journal

import (
	"errors"
	"slices"
	"sync"
)

// A meeting is where the logs of a generation that is not Linked wait for each other. Safe for
// concurrent use.
type meeting struct {
	cuts    bool // see replayRules
	mu      sync.Mutex
	changed *sync.Cond
	running int      // logs that neither wait nor have ended
	over    []bool   // logs that have ended
	end     []uint64 // LSN with which they have, those that were completed included
	err     error    // why all have to stop
	units   map[uint64]*sharedUnit

	completed, leftOut int
}

// sharedUnit is a unit of several shards that some have come to.
type sharedUnit struct {
	places        []place
	here          []int // logs
	playing, done bool
	leftOut       bool
}

var errStopped = errors.New("another log could not be played")

func newMeeting(logs int, cuts bool) *meeting {
	m := &meeting{cuts: cuts, running: logs, over: make([]bool, logs), end: make([]uint64, logs), units: map[uint64]*sharedUnit{}}
	m.changed = sync.NewCond(&m.mu)
	return m
}

// arrive returns once it is settled what becomes of the unit, which this log plays, or
// another. It is played as soon as every log of it has come to it, or has ended right
// before it: then that has lost it, and is as if it had it. Two logs meet their common
// units in the same order, so as long as nothing is lost they never wait in vain. When all
// wait, something is: the first of the units is left out. None of this depends on
// who is faster, so it ends in the same way each time.
//
// cut reports that the log ends before this unit, which has the given LSN in it. Other logs then see
// the log's later units as lost, so the cut spreads until every replayed unit has all its predecessors.
func (m *meeting) arrive(log int, lsn, number uint64, places []place, play func() error) (cut bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	u := m.units[number]
	if u == nil {
		u = &sharedUnit{places: slices.Clone(places)}
		m.units[number] = u
	}
	u.here = append(u.here, log)
	m.running--
	m.changed.Broadcast()
	for m.err == nil && !u.done {
		switch {
		case !u.playing && m.playable(u):
			if len(u.here) < len(u.places) {
				m.completed++
			}
			u.playing = true
			m.running++
			m.mu.Unlock()
			err := play()
			m.mu.Lock()
			m.running--
			if err != nil && m.err == nil {
				m.err = err
			}
			for _, at := range u.places { // only now may what came behind it be played
				if m.over[at.log] {
					m.end[at.log] = at.lsn
				}
			}
		case !u.playing && m.stuck() == number:
			m.leftOut++
			u.leftOut = true
		default:
			m.changed.Wait()
			continue
		}
		u.done = true
		m.changed.Broadcast()
	}
	if cut = m.err == nil && u.leftOut && m.cuts; cut {
		m.over[log], m.end[log] = true, lsn-1
		m.changed.Broadcast()
	} else {
		m.running++
	}
	if m.err != nil {
		return false, errStopped
	}
	if u.here = slices.DeleteFunc(u.here, func(l int) bool { return l == log }); len(u.here) == 0 {
		delete(m.units, number)
	}
	return cut, nil
}

// playable says that every log of a unit has come to it, or has ended right before it.
func (m *meeting) playable(u *sharedUnit) bool {
	for _, at := range u.places {
		if !slices.Contains(u.here, at.log) && (!m.over[at.log] || m.end[at.log]+1 != at.lsn) {
			return false
		}
	}
	return true
}

// stuck is the first unit that is waited for, if all logs wait or have ended, and
// none of the units can be played; otherwise 0.
func (m *meeting) stuck() (first uint64) {
	if m.running > 0 {
		return 0
	}
	for number, u := range m.units {
		if u.done || u.playing || m.playable(u) {
			return 0
		}
		if first == 0 || number < first {
			first = number
		}
	}
	return first
}

// leave says that a log has ended, with which LSN, and why.
func (m *meeting) leave(log int, last uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.over[log] { // a log that was cut has ended there
		m.over[log], m.end[log] = true, last
		m.running--
	}
	if err != nil && m.err == nil {
		m.err = err
	}
	m.changed.Broadcast()
}

// reason is why the logs could not be played, given the errors of all of them.
func (m *meeting) reason(all error) error {
	if m.err != nil && !errors.Is(m.err, errStopped) {
		return m.err
	}
	return all
}
