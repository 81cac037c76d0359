package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/tiering"
	"hyperkv/internal/config"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	"hyperkv/persist/datadir"
	"hyperkv/shard"
)

var (
	errDisk    = errors.New("the disk fails")
	registered atomic.Int64
)

// A rig is a data directory with a backend in memory.
type rig struct {
	t         *testing.T
	user      BackendUser
	memory    *backendtest.Memory
	failsOnce bool // the next attempt to open the backend
}

// eachUser runs a test for a single server and for a node.
func eachUser(t *testing.T, test func(t *testing.T, r *rig, isNode bool)) {
	for name, node := range map[string]string{"server": "", "node": "cluster/n1"} {
		t.Run(name, func(t *testing.T) {
			r := &rig{t: t, memory: backendtest.NewMemory(), user: BackendUser{
				Dir: t.TempDir(), Backend: fmt.Sprint("rig", registered.Add(1)), Node: node, Member: node != "", Log: slog.New(slog.DiscardHandler),
			}}
			backend.Register(r.user.Backend, func(o backend.Options) (backend.Backend, error) {
				if r.failsOnce {
					r.failsOnce = false
					return nil, errDisk
				}
				return r.memory.Open(o)
			})
			test(t, r, node != "")
		})
	}
}

// noLog anchors checkpoints that no log follows.
type noLog struct{}

func (noLog) Prepare() error                { return nil }
func (noLog) Cut(*shard.Call) tiering.Place { return tiering.Place{} }
func (noLog) Secure() error                 { return nil }
func (noLog) Flushed(tiering.Place)         {}

// tryOpen opens the backend for a new engine.
func (r *rig) tryOpen() (*Backend, error) {
	e, err := engine.New(engine.Options{Config: config.Default()})
	r.must(err)
	r.t.Cleanup(e.Close)
	b, err := Open(e, r.user, noLog{})
	r.t.Cleanup(func() { _ = b.Close() })
	return b, err
}

func (r *rig) open() *Backend {
	r.t.Helper()
	b, err := r.tryOpen()
	r.must(err)
	return b
}

// fill leaves a backend that has the dataset.
func (r *rig) fill() {
	r.t.Helper()
	b := r.open()
	r.must(errors.Join(b.Anchor(), b.Close()))
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// expect checks whether a start would build on the backend, and whether its files may be removed.
func (r *rig) expect(when string, named, marked bool) {
	r.t.Helper()
	name, err := datadir.BackendOf(r.user.Dir)
	r.must(err)
	mark, err := datadir.ReadRebuildable(r.user.folder())
	r.must(err)
	if (name != "") != named || (mark != nil) != marked {
		r.t.Errorf("%s: the name is %q and the mark %v; want named %v, marked %v", when, name, mark, named, marked)
	}
}

func TestBackendIsNamedAfterItsFirstFlush(t *testing.T) {
	eachUser(t, func(t *testing.T, r *rig, isNode bool) {
		b := r.open()
		r.expect("opened", false, true)
		r.memory.FailFlush(errDisk)
		if err := b.Anchor(); !errors.Is(err, errDisk) || b.Refusal() == "" {
			t.Errorf("Anchor returns %v, and writes are refused with %q", err, b.Refusal())
		}
		r.expect("not flushed", false, true)
		r.memory.FailFlush(nil)
		if r.must(b.Anchor()); b.Resumed() || b.Refusal() != "" {
			t.Errorf("resumed is %v, and writes are refused with %q", b.Resumed(), b.Refusal())
		}
		r.expect("anchored", true, isNode)
		r.must(b.Close())
		if last, err := r.open().Load(t.Context(), LoadOptions{}); last == nil {
			t.Errorf("the next start finds no checkpoint: %v", err)
		}
	})
}

func TestOnlyANodeReplacesABackendThatDoesNotOpen(t *testing.T) {
	eachUser(t, func(t *testing.T, r *rig, isNode bool) {
		r.fill()
		r.failsOnce = true
		b, err := r.tryOpen()
		if (err == nil) != isNode || b.Resumed() {
			t.Errorf("Open returns %v, and resumed is %v", err, b.Resumed())
		}
		r.expect("after the failure", !isNode, isNode)
		if !isNode && !r.open().Resumed() { // which needs the lock too
			t.Error("the next start does not resume")
		}
	})
}

func TestOnlyANodeGivesUpItsBackendForAnother(t *testing.T) {
	eachUser(t, func(t *testing.T, r *rig, isNode bool) {
		r.fill()
		r.user.Backend = backend.Memory
		if b, err := r.tryOpen(); b != nil || (err == nil) != isNode {
			t.Errorf("Open returns %v, %v", b, err)
		}
		r.expect("with storage_backend memory", !isNode, false)
	})
}

func TestOnlyANodeDiscardsACheckpointThatDoesNotLoad(t *testing.T) {
	eachUser(t, func(t *testing.T, r *rig, isNode bool) {
		r.fill()
		b := r.open()
		r.memory.FailReads(errDisk)
		stopped, stop := context.WithCancel(t.Context())
		stop()
		if _, err := b.Load(stopped, LoadOptions{}); err == nil {
			t.Error("a load that was stopped succeeds")
		}
		r.expect("stopped while loading", true, isNode)
		if _, err := b.Load(t.Context(), LoadOptions{}); !errors.Is(err, errDisk) {
			t.Errorf("Load returns %v", err)
		}
		r.expect("damaged", !isNode, isNode)
	})
}

func TestFolderIsLockedUntilClose(t *testing.T) {
	eachUser(t, func(t *testing.T, r *rig, _ bool) {
		r.fill()
		b := r.open()
		if _, err := r.tryOpen(); err == nil {
			t.Error("the backend is opened twice")
		}
		if r.must(errors.Join(b.StopAndCheckpoint(), b.Close(), b.Close())); !r.open().Resumed() {
			t.Error("the next start does not resume")
		}
	})
}
