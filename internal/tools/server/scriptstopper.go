package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"hyperkv/engine"
)

// stopReserve is the part of shutdown_timeout that scripts leave to the rest of a stop, but at most half.
const stopReserve = 2 * time.Second

// A scriptStopper keeps scripts from holding up a stop, during which no SCRIPT KILL can arrive.
//
//  1. Scripts are ended and rolled back stopReserve before the deadline. That happens earlier if nothing is gained by waiting:
//     after the SHUTDOWN NOSAVE of a BUSY server, and once the clients are gone and the files have all acknowledged writes.
//  2. A script that cannot be rolled back is frozen. The server stops without a last snapshot, and the log has nothing of the script.
//  3. But if acknowledged writes are only in memory, such a script is ended as by an error, and its writes are saved with them.
//
// Safe for concurrent use.
type scriptStopper struct {
	engine *engine.Engine
	single *single // nil for a cluster node, whose log has all acknowledged writes
	// discards reports whether the stop is the SHUTDOWN NOSAVE of a BUSY server.
	discards bool
	frozen   chan struct{} // closed at step 2
	freezing sync.Once
}

func (s *Server) newScriptStopper() *scriptStopper {
	single, _ := s.keeping.(*single)
	return &scriptStopper{engine: s.engine, single: single, discards: s.engine.Busy() && s.engine.SaveDecided.Load(), frozen: make(chan struct{})}
}

func (s *scriptStopper) end() { s.engine.EndScripts(s.irreversible) }

// endBeforeDeadline is step 1.
func (s *scriptStopper) endBeforeDeadline(ctx context.Context) (cancel func() bool) {
	if s.discards {
		s.end()
	}
	deadline, bounded := ctx.Deadline()
	if !bounded {
		return context.AfterFunc(ctx, s.end)
	}
	left := time.Until(deadline)
	return time.AfterFunc(left-min(stopReserve, left/2), s.end).Stop
}

// irreversible is steps 2 and 3, on the script's goroutine.
func (s *scriptStopper) irreversible() (end bool) {
	if s.mustSaveMemory() {
		s.engine.Log.Error("a script is ended so that the dataset can be saved, and cannot be rolled back: its writes so far, or the other writes of its transaction, stay")
		return true
	}
	s.engine.Log.Warn("a script cannot be rolled back: the server stops without a last snapshot, and keeps nothing of the script or its transaction")
	s.engine.SaveDecided.Store(true)
	s.freezing.Do(func() { close(s.frozen) })
	select {}
}

// mustSaveMemory reports whether acknowledged writes would be lost without a last snapshot or checkpoint.
func (s *scriptStopper) mustSaveMemory() bool {
	if s.single == nil || s.discards {
		return false
	}
	if logged, _ := s.single.Kept(); logged && s.single.Keeps() {
		return false
	}
	e := s.engine
	return e.Config().StorageBackend != "memory" || e.Params.Bool("appendonly") || !e.SaveDecided.Load() && (e.SaveRequested() || e.SavesAtEnd())
}

// awaitShards is called when the clients are gone. It returns when no script uses the shards of a single server any more.
func (s *scriptStopper) awaitShards(ctx context.Context) {
	if s.single == nil {
		return
	}
	var timedOut <-chan struct{}
	if !s.mustSaveMemory() {
		s.end()
		timedOut = ctx.Done()
	}
	select {
	case <-s.engine.ShardsAnswer():
	case <-s.frozen:
	case <-timedOut:
	}
}

// awaitStop returns the result of the stop. Any step of a single server's stop may wait for the shards of a frozen script, so
// that stop is given up at the deadline, with a durable log. A node does so by itself.
func (s *scriptStopper) awaitStop(ctx context.Context, stopped <-chan error) error {
	if s.single == nil {
		return <-stopped
	}
	for _, reached := range []<-chan struct{}{s.frozen, ctx.Done()} {
		select {
		case err := <-stopped:
			return err
		case <-reached:
		}
	}
	if logged, _ := s.single.Kept(); logged && !s.single.Sync() {
		return errors.New("a script holds up the stop, and the AOF could not be made durable")
	}
	return nil
}
