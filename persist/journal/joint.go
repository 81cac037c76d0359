package journal

import (
	"errors"
	"fmt"
	"sync"
)

// jointUnits is where the logs of a Linked generation wait for each other at joint units. The cut rule has left only
// whole units, and two logs have their common units in the same order, so no log waits in vain. Safe for concurrent use.
type jointUnits struct {
	stopped chan struct{} // closed when err is set

	mu      sync.Mutex           // guards what follows
	running int                  // logs that neither wait nor have ended
	waiting map[place]*jointUnit // by the place of the record with the effects
	err     error
}

// A jointUnit is one that some of its logs have reached.
type jointUnit struct {
	arrived int
	logs    int                         // 0 until the log with the effects has arrived
	play    func(markers []place) error // that log's
	markers []place                     // of the other logs that have arrived
	played  chan struct{}
}

var errUnitsDisagree = fmt.Errorf("%w: the logs disagree about a command over several shards", errFormat)

func newJointUnits(logs int) *jointUnits {
	return &jointUnits{stopped: make(chan struct{}), running: logs, waiting: map[place]*jointUnit{}}
}

// arrive returns when a unit has been played, which the last log to arrive does. own is the record of the arriving log.
// The log with the effects says how many logs the unit has and how to play it; the others pass 0 and nil.
func (m *jointUnits) arrive(first, own place, logs int, play func(markers []place) error) error {
	m.mu.Lock()
	u := m.waiting[first]
	if u == nil {
		u = &jointUnit{played: make(chan struct{})}
		m.waiting[first] = u
	}
	if u.arrived++; play != nil {
		u.logs, u.play = logs, play
	} else {
		u.markers = append(u.markers, own)
	}
	if m.err == nil && u.arrived == u.logs {
		delete(m.waiting, first)
		m.running += u.logs - 1
		m.mu.Unlock()
		defer close(u.played)
		return m.stopOn(u.play(u.markers))
	}
	m.pause()
	m.mu.Unlock()
	select {
	case <-u.played:
	case <-m.stopped:
		m.mu.Lock()
		playing := m.waiting[first] != u
		m.mu.Unlock()
		if playing { // with the memory of a log that waits here
			<-u.played
		}
	}
	select {
	case <-m.stopped:
		return errStopped
	default:
		return nil
	}
}

// leave says that a log has ended, and why.
func (m *jointUnits) leave(err error) {
	_ = m.stopOn(err)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pause()
}

// pause counts a log as not running. It needs mu.
func (m *jointUnits) pause() {
	if m.running--; m.running == 0 && len(m.waiting) > 0 {
		m.stop(errUnitsDisagree)
	}
}

// stopOn stops all logs if there is an error, and returns the error.
func (m *jointUnits) stopOn(err error) error {
	if err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.stop(err)
	}
	return err
}

// stop needs mu. A Cursor may stop a log before the log that has failed gets here, so a cause replaces errStopped.
func (m *jointUnits) stop(err error) {
	if m.err == nil {
		close(m.stopped)
	}
	if m.err == nil || errors.Is(m.err, errStopped) && err != errUnitsDisagree {
		m.err = err
	}
}
