package group

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// snapshotPause is how long after a snapshot has failed the next one is begun, unless somebody asks for it.
const snapshotPause = 5 * time.Second

// saving is the one snapshot that a replica takes or fetches at a time. Owned by the applier but for its atomics.
//
// A leader's state holds batches that are not taken yet. It is cut behind the last of them, and goes on with
// its commands; the snapshot counts when that batch is taken, and has its position.
type saving struct {
	cancel context.CancelFunc
	done   chan struct{} // nil before the first

	awaited uint64        // the number of the batch behind which it was cut
	reached chan position // nil unless it waits for that

	logBytes int64                     // applied since the last cut
	retryAt  atomic.Pointer[time.Time] // nil unless the last one has failed
}

func (s *saving) busy() bool {
	select {
	case <-s.done:
		return false
	default:
		return s.done != nil
	}
}

func (a *applier) beginSaving(save func(context.Context)) {
	ctx, cancel := context.WithCancel(a.ctx)
	done := make(chan struct{})
	a.saving.cancel, a.saving.done, a.saving.reached = cancel, done, nil
	go func() {
		save(ctx)
		cancel()
		close(done)
		a.wakeApplier.ring()
	}()
}

// reach is told the position after each batch of the state's own.
func (s *saving) reach(at *position) {
	if s.reached != nil && at.number == s.awaited {
		s.reached <- *at
		s.reached = nil
	}
}

// stopWaiting gives up a snapshot whose batch may stay undecided for long, while other groups wait for theirs.
func (s *saving) stopWaiting() {
	if s.reached != nil {
		s.cancel()
		s.reached = nil
	}
}

func (s *saving) abandon() {
	if s.done != nil {
		s.cancel()
		<-s.done
	}
}

type snapshotRequest struct {
	done chan struct{}
	err  error
}

// Snapshot takes a snapshot of all that was applied before it, as soon as that is possible.
func (r *Replica) Snapshot(ctx context.Context) error {
	var q *snapshotRequest
	for q == nil {
		if q = (&snapshotRequest{done: make(chan struct{})}); !r.snapshotWanted.CompareAndSwap(nil, q) {
			q = r.snapshotWanted.Load()
		}
	}
	r.wakeApplier.ring()
	select {
	case <-q.done:
		return q.err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.ctx.Done():
		return r.Err()
	}
}

func (a *applier) snapshotIsDue() bool {
	if a.snapshotWanted.Load() != nil {
		return true
	}
	if at := a.saving.retryAt.Load(); at != nil {
		return time.Now().After(*at)
	}
	if a.o.SnapshotAfter != nil {
		return a.saving.logBytes >= a.o.SnapshotAfter(a.snapshotBytes.Load())
	}
	return a.saving.logBytes >= max(a.o.SnapshotBytes, a.snapshotBytes.Load())
}

// canBeCut says that the state is that of a position, or will be.
func (a *applier) canBeCut() bool {
	switch {
	case a.referee.staged.count > 0: // a leader could, but the rest of a long batch would make the next snapshot due at once
		return false
	case a.own != nil:
		return !a.own.ended.Load() || a.own.settled()
	}
	return a.referee.opening > 0 && !a.loading.Load()
}

func (a *applier) considerSnapshot() {
	s := &a.saving
	if !a.snapshotIsDue() || s.busy() || a.referee.index < a.snapshot.Load().index || !a.canBeCut() || !a.node.snapshotting.tryTake() {
		return
	}
	s.awaited = a.referee.number
	write := a.o.State.Cut(func() {
		if a.own != nil {
			s.awaited = a.own.closeBatch()
			a.own.Flush()
		}
	})
	if write == nil {
		a.node.snapshotting.giveBack()
		return
	}
	q, reached := a.snapshotWanted.Swap(nil), make(chan position, 1)
	s.logBytes = 0
	s.retryAt.Store(nil)
	a.beginSaving(func(ctx context.Context) {
		err := a.saveCut(ctx, write, reached)
		if a.node.snapshotting.giveBack(); err != nil {
			s.retryAt.Store(new(time.Now().Add(snapshotPause)))
			if ctx.Err() == nil {
				a.logger.Error("a snapshot has failed", "error", err)
			}
		}
		if q != nil {
			q.err = err
			close(q.done)
		}
	})
	s.reached = reached
	s.reach(&a.referee.position)
}

func (a *applier) saveCut(ctx context.Context, write func(io.Writer) error, reached <-chan position) error {
	var at position
	ctx, cancel := context.WithCancel(ctx)
	measured := &meter{ctx: ctx}
	err := a.o.Log.SaveSnapshot(func(body io.Writer) ([]byte, error) {
		measured.to = body
		if err := write(measured); err != nil {
			return nil, err
		}
		select {
		case at = <-reached:
			return at.encode(), nil
		case <-ctx.Done():
			return nil, ErrNotLeader
		}
	})
	if cancel(); measured.to == nil {
		_ = write(measured) // so that the state ends its cut
	}
	if err == nil {
		a.snapshotBytes.Store(measured.bytes)
		a.snapshot.Store(&at)
	}
	return err
}

// A meter counts what is written, and refuses it once ctx has ended.
type meter struct {
	ctx   context.Context
	to    io.Writer
	bytes int64
}

func (m *meter) Write(p []byte) (int, error) {
	if err := m.ctx.Err(); err != nil {
		return 0, err
	}
	m.bytes += int64(len(p))
	return m.to.Write(p)
}

// openSnapshot returns the position before all entries, and no body, if there is none.
func openSnapshot(log Log) (*position, io.ReadCloser, error) {
	label, body, err := log.OpenSnapshot()
	if body == nil {
		return &position{}, nil, err
	}
	at, err := decodePosition(label)
	if err != nil {
		_ = body.Close()
		return nil, nil, err
	}
	return at, body, nil
}

// checkBeginning refuses a log that begins behind the position of its snapshot.
func checkBeginning(log Log, snapshot *position) error {
	if first, _ := log.Bounds(); first > max(snapshot.index, 1) {
		return fmt.Errorf("the log begins with entry %d, and the snapshot of those before it is missing", first)
	}
	return nil
}

// alignWithSnapshot makes the log one that has the snapshot's entry, while no instance runs. A log without it
// has nothing behind it that could be committed.
func (r *Replica) alignWithSnapshot() error {
	known := r.snapshot.Load()
	at, body, err := openSnapshot(r.o.Log)
	if err != nil {
		return err
	}
	r.snapshot.CompareAndSwap(known, at) // unless one of its own was saved meanwhile
	if body != nil {
		_ = body.Close()
	}
	if err := checkBeginning(r.o.Log, at); err != nil {
		return err
	}
	if body != nil && !r.storage.has(at.mark) {
		return r.storage.reset(at.mark)
	}
	return r.Err()
}
