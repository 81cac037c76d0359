package group

import (
	"slices"
	"time"
)

// While a leader holds back its proposals, no later write is acknowledged or seen. So if the leaders of several groups all hold
// at one instant, their Positions are a state that the groups have had together. Commands run on meanwhile.

// Cut ends the open batch, and returns the Position behind all that was recorded. It counts once its last batch is taken.
func (l *Leadership) Cut() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cut()
}

func (l *Leadership) cut() Position {
	l.open = false
	return Position{Index: max(l.replica.applied.Load(), l.opening), Term: l.claim.term, Opening: l.opening, Number: l.recorded.Load()}
}

// Hold is Cut, and proposes no later batch until release is called or the patience is over. release reports whether the hold has
// lasted until then.
func (l *Leadership) Hold(patience time.Duration) (at Position, release func() (hasLasted bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at = l.cut()
	l.heldBehind = append(l.heldBehind, at.Number)
	end := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		i := slices.Index(l.heldBehind, at.Number)
		l.heldBehind = slices.Delete(l.heldBehind, i, i+1)
		l.replica.wakeProposer.ring()
	}
	timer := time.AfterFunc(patience, end)
	return at, func() (hasLasted bool) {
		if hasLasted = timer.Stop(); hasLasted {
			end()
		}
		return hasLasted
	}
}

// isHeld reports whether the first batch of the queue may not be proposed yet. It needs mu.
func (l *Leadership) isHeld() bool {
	return len(l.heldBehind) > 0 && l.queue[0].number > l.heldBehind[0]
}
