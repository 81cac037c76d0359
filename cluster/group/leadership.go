package group

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/longcopy"
)

const (
	// batchBytes is from which size on a batch takes no more commands, and how long a piece is at most.
	batchBytes = 256 << 10
	// flyingMax is how many pieces may be proposed and not yet committed. A batch that still takes commands waits
	// until none is: entries cost much more than their bytes.
	flyingMax = 2
)

// A Leadership is the right of a state to run commands, from one opening until State.Follow. Its tickets are
// good for longer. Safe for concurrent use.
type Leadership struct {
	replica     *Replica
	contacts    *contacts
	claim       claim
	opening     uint64
	clockMillis int64

	mu     sync.Mutex // guards what follows
	queue  []piece    // batches that were not proposed to their ends: the next piece of each, with all effects left
	open   bool       // the last of them takes more commands
	flying int
	spare  []byte // for the effects of the next batch
	// inParts are the numbers of the batches of RecordParts, ascending. Those that were taken may be missing.
	inParts []uint64
	// heldBehind has the number of each Hold's last batch, ascending.
	heldBehind []uint64
	waiters    waiters

	queuedBytes     atomic.Int64
	recorded, taken atomic.Uint64 // numbers of batches
	ended           atomic.Bool   // nothing more is recorded
	decided         atomic.Bool   // nothing more is taken
	damaged         atomic.Bool   // see Reload
	flushed         atomic.Bool   // the proposer has been woken since it last found the queue empty
}

// Reload says that the state has lost something that the snapshot and log have. The leadership ends, and the state is loaded
// again once all that it has recorded is taken. Meanwhile another voter is asked to lead.
func (l *Leadership) Reload() {
	l.damaged.Store(true)
	l.replica.wakeApplier.ring()
}

// ClockMillis is the newest clock in the log at the opening. Commands must not see an earlier one, or what
// has expired would be back.
func (l *Leadership) ClockMillis() int64 { return l.clockMillis }

// Record copies the effects of a command, which are taken whole or not at all. It is called before another
// command can see them, and never waits. They are proposed with the next Flush at the latest.
func (l *Leadership) Record(origin uint8, clockMillis int64, effects []byte) Ticket {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := len(l.queue) - 1; !l.open || l.queue[last].origin != origin || len(l.queue[last].effects)+len(effects) > batchBytes {
		l.queue = append(l.queue, piece{opening: l.opening, number: l.recorded.Add(1), origin: origin, effects: l.spare})
		l.open, l.spare = true, nil
		l.waiters.opened()
	}
	b := &l.queue[len(l.queue)-1]
	b.effects, b.clockMillis = longcopy.Append(b.effects, effects), max(b.clockMillis, clockMillis)
	if l.queuedBytes.Add(int64(len(effects))) >= batchBytes {
		l.Flush()
	}
	return Ticket{Number: b.number}
}

// RecordParts is Record and Flush for long effects, which come in parts. The parts are not copied, and must never change
// again. The state that has recorded the batch may get the batch back without its Effects.
func (l *Leadership) RecordParts(origin uint8, clockMillis int64, parts [][]byte) Ticket {
	b, bytes := piece{opening: l.opening, clockMillis: clockMillis, origin: origin}, 0
	for _, part := range parts {
		if len(part) > 0 {
			b.later, b.pieces, bytes = append(b.later, part), b.pieces+piecesOf(part), bytes+len(part)
		}
	}
	defer l.Flush()
	if bytes <= batchBytes {
		return l.Record(origin, clockMillis, slices.Concat(parts...))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b.number = l.recorded.Add(1)
	l.queue, l.open = append(l.queue, b), false
	l.inParts = append(slices.DeleteFunc(l.inParts, func(number uint64) bool { return number <= l.taken.Load() }), b.number)
	l.queuedBytes.Add(int64(bytes))
	return Ticket{Number: b.number}
}

func piecesOf(effects []byte) uint64 { return uint64(max((len(effects)+batchBytes-1)/batchBytes, 1)) }

// isInParts reports whether a batch that has not been taken is one of RecordParts.
func (l *Leadership) isInParts(number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.inParts, number)
}

// Flush has all proposed that was recorded.
//
// It is called for each command, and wakes the proposer only once for each batch: a proposer that has left records for later
// is woken when a piece lands, or when a batch is full.
func (l *Leadership) Flush() {
	if !l.flushed.Load() && !l.flushed.Swap(true) || l.queuedBytes.Load() >= batchBytes {
		l.replica.wakeProposer.ring()
	}
}

// Full says that the followers are behind with storing entries, or with applying them (backlog.go): commands that write are to wait.
func (l *Leadership) Full() bool {
	return (l.queuedBytes.Load() >= 2*batchBytes || l.contacts.backlogged.Load()) && !l.ended.Load()
}

// Acknowledged tells, for each other voter, when the newest request left that the voter has accepted. The time is zero
// for a voter that has not answered in this term. Voters that say they are not ready are left out.
func (l *Leadership) Acknowledged() map[string]time.Time {
	c, times := l.contacts, map[string]time.Time{}
	for _, m := range c.in.latestMembers() {
		if !m.Voter || m.ID == c.in.id {
			continue
		}
		if f := c.of(m.ID); f.ready || f.sent.IsZero() {
			times[m.ID] = f.sent
		}
	}
	return times
}

// closeBatch lets the next command begin a new batch, and returns the number of the last.
func (l *Leadership) closeBatch() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = false
	return l.recorded.Load()
}

// nextRecord is what is to be proposed now, nil for nothing; more says that something is left for later.
func (l *Leadership) nextRecord() (record []byte, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasRoom := l.open && len(l.queue) == 1 && len(l.queue[0].effects) < batchBytes
	if len(l.queue) == 0 || l.isHeld() || l.flying == flyingMax || hasRoom && (l.flying > 0 || l.waiters.delays(l.replica.wakeProposer)) {
		l.flushed.Store(len(l.queue) > 0)
		return nil, len(l.queue) > 0
	}
	b := &l.queue[0]
	if b.pieces == 0 {
		b.pieces = piecesOf(b.effects)
		l.open = l.open && len(l.queue) > 1
	}
	if len(b.effects) == 0 && len(b.later) > 0 {
		b.effects, b.later[0] = b.later[0], nil
		b.later = b.later[1:]
	}
	p := *b
	p.effects = b.effects[:min(len(b.effects), batchBytes)]
	b.effects = b.effects[len(p.effects):]
	if b.piece++; b.piece == b.pieces {
		*b, l.queue = piece{}, l.queue[1:]
	}
	if p.pieces == 1 {
		l.spare = p.effects[:0]
	}
	l.flying++
	l.waiters.proposed()
	l.queuedBytes.Add(-int64(len(p.effects)))
	return p.encode(), len(l.queue) > 0
}

// dropQueue frees the batches of a decided leadership, which an idle client's ticket may keep in memory.
func (l *Leadership) dropQueue() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue, l.open, l.spare = nil, false, nil
	l.waiters.proposed()
	l.waiters.landed()
}

// landed says that a piece was committed.
func (l *Leadership) landed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiters.landed()
	if l.flying--; len(l.queue) > 0 {
		l.replica.wakeProposer.ring()
	}
}

// settled says that the leadership has ended, and that all its batches were taken.
func (l *Leadership) settled() bool { return l.ended.Load() && l.taken.Load() == l.recorded.Load() }
