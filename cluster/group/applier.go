package group

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// The applier is the one goroutine that calls the State. It reads committed entries from the log.
type applier struct {
	*Replica
	referee  referee
	own      *Leadership // the last one, until it is decided
	failedAt uint64      // the index of the last batch that could not be applied
	ahead    uint64      // the number of the last batch that a resumed state had, until the next opening or load
	saving   saving
}

func (a *applier) run() {
	var err error
	a.restoring.Add(1)
	if !a.resume() {
		err = a.load()
	}
	a.restoring.Add(-1)
	for tick := time.NewTimer(a.timeout); err == nil; {
		if err = a.catchUp(); err != nil {
			break
		}
		select {
		case <-a.wakeApplier:
		case <-tick.C:
			tick.Reset(a.timeout + a.untilTick())
		case o := <-a.offered:
			a.beginFetch(o)
		case <-a.ctx.Done():
		}
	}
	a.stop(err)
	a.decide()
	a.saving.abandon()
}

func (a *applier) catchUp() (err error) {
	for err == nil {
		if l := a.own; l != nil && (a.transferring.Load() || l.damaged.Load() || !l.contacts.leads()) {
			a.resign()
		}
		a.publish()
		a.considerSnapshot()
		var e *raft.Log
		next, committed := a.referee.index+1, a.committed.Load()
		if next <= committed {
			e = a.storage.entry(next)
		}
		switch {
		case a.ctx.Err() != nil:
			return a.Err()
		case next <= a.snapshot.Load().index: // asked after reading: the entry may only stand for the snapshot
			err = a.rebuild("a snapshot has come from the leader")
		case a.own != nil && a.own.damaged.Load() && a.own.settled():
			err = a.rebuild("it has lost a value")
		case next > committed:
			return nil
		case e == nil:
			return fmt.Errorf("entry %d is committed, and not in the log", next)
		default:
			err = a.apply(e)
		}
	}
	return err
}

func (a *applier) publish() {
	a.applied.Store(a.referee.index)
	if !a.isAhead() && a.freshness.reach(a.referee.index) {
		a.loading.Store(false)
	}
	a.progressed.raise()
}

func (a *applier) apply(e *raft.Log) error {
	a.referee.mark = mark{e.Index, e.Term}
	a.saving.logBytes += int64(len(e.Data)) + headerBytesMax
	a.backlog.add(e.Index, len(e.Data))
	switch e.Type {
	case raft.LogConfiguration:
		a.referee.members, a.referee.membersFrom = membersOf(raft.DecodeConfiguration(e.Data)), e.Index
		a.members.Store(new(a.referee.members))
	case raft.LogCommand:
		c, p, err := decodeRecord(e.Data)
		if err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		if c != nil {
			return a.applyOpening(*c)
		}
		return a.applyPiece(&p)
	}
	return nil
}

func (a *applier) applyOpening(c claim) error {
	if a.resign(); a.own != nil && !a.own.settled() || a.isAhead() {
		return a.rebuild("it holds writes that the group has not taken")
	}
	a.decide()
	a.referee.open()
	a.ahead = 0
	a.mark()
	wanted, contacts := a.claim.Load(), a.leaderContacts()
	if wanted == nil || *wanted != c || contacts == nil || contacts.term != c.term {
		return nil
	}
	a.own = &Leadership{replica: a.Replica, contacts: contacts, claim: c, opening: a.referee.index, clockMillis: a.referee.clockMillis}
	a.own.waiters.gathering = &a.node.gathering
	a.leadership.Store(a.own)
	a.claim.CompareAndSwap(wanted, nil)
	a.loading.Store(false)
	if a.transferring.Load() { // asked last, so that a transfer sees the leadership or is seen here
		a.own.ended.Store(true)
		return nil
	}
	a.logger.Info("leading", "term", c.term)
	a.mark()
	a.o.State.Lead(a.own)
	return nil
}

func (a *applier) applyPiece(p *piece) error {
	own := a.own != nil && a.own.opening == p.opening
	b, verdict := a.referee.judge(p, !own || p.pieces == 1 || !a.own.isInParts(p.number))
	if b.Own = own; own {
		if a.own.landed(); verdict == void {
			a.resign() // one before it was refused
		}
	}
	if verdict != taken || p.number <= a.ahead {
		return nil
	}
	b.Bookmark = a.bookmark()
	if err := a.o.State.Apply(b); err != nil {
		if a.failedAt == b.Index {
			return fmt.Errorf("%w: entry %d: %w", ErrApply, b.Index, err)
		}
		a.failedAt = b.Index
		return a.rebuild(fmt.Sprintf("entry %d has failed: %v", b.Index, err))
	}
	if b.Own {
		a.own.taken.Store(p.number)
		a.changed.raise()
		a.saving.reach(&a.referee.position)
	}
	return nil
}

// resign ends the recording of commands. What was recorded may still be taken.
func (a *applier) resign() {
	if a.own == nil || a.own.ended.Load() {
		return
	}
	a.logResignation()
	a.o.State.Follow()
	a.own.ended.Store(true)
	a.saving.stopWaiting()
	a.wakeProposer.ring()
	a.changed.raise()
	a.progressed.raise()
}

// decide gives up what has not been taken.
func (a *applier) decide() {
	if a.resign(); a.own != nil {
		a.own.decided.Store(true)
		a.own.dropQueue()
		a.own = nil
		a.leadership.Store(nil)
		a.changed.raise()
	}
}

// rebuild goes back, or forward, to the snapshot.
func (a *applier) rebuild(why string) error {
	a.logger.Warn("the state is loaded again", "reason", why)
	a.loading.Store(true)
	a.rebuilds.Add(1)
	a.restoring.Add(1)
	defer a.restoring.Add(-1)
	a.decide()
	a.saving.abandon()
	if err := a.node.rebuilding.take(a.ctx); err != nil {
		return err
	}
	defer a.node.rebuilding.giveBack()
	return a.load()
}

func (a *applier) load() error {
	at, body, err := openSnapshot(a.o.Log)
	if err != nil {
		return err
	}
	a.standAt(at)
	if body == nil {
		err = a.o.State.Load(nil)
	} else {
		err = a.loadSnapshot(body)
	}
	if err == nil {
		a.mark()
	}
	return err
}

func (a *applier) standAt(at *position) {
	a.referee, a.ahead, a.saving.logBytes = referee{position: *at}, 0, 0
	a.backlog.reset()
	a.members.Store(&at.members)
	a.applied.Store(at.index)
}

func (a *applier) loadSnapshot(body io.ReadCloser) error {
	defer body.Close()
	measured := &meter{ctx: a.ctx, to: io.Discard}
	err := a.o.State.Load(io.TeeReader(body, measured))
	_, damage := io.Copy(measured, body) // which only its end tells
	a.snapshotBytes.Store(measured.bytes)
	if err = errors.Join(damage, err); err != nil {
		return fmt.Errorf("load the snapshot: %w", err)
	}
	return nil
}
