package durable

import (
	"errors"
	"syscall"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/config"
)

// The Data is not started, so no watch can apply the refusal in the background.
func newUnstarted(t *testing.T) (*Data, *engine.Engine) {
	cfg, err := config.FromMap(map[string]string{"data_dir": t.TempDir(), "worker_threads": "1"})
	if err != nil {
		t.Fatal(err)
	}
	e, err := engine.New(engine.Options{Config: cfg, Params: config.NewParams(cfg)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return New(e, Options{Config: cfg, By: "test"}), e
}

func TestWritesAreRefusedOnceAFailureIsReported(t *testing.T) {
	for name, reportsFailure := range map[string]func(*Data) bool{
		"Unwritable": func(d *Data) bool { return d.Unwritable() != nil },
		"Commit":     func(d *Data) bool { return d.Commit(true) == Never },
		"Committed":  func(d *Data) bool { return d.Committed(1) == Never },
	} {
		t.Run(name, func(t *testing.T) {
			d, e := newUnstarted(t)
			d.unkept.set(errors.New("too many open files"))
			if reported := reportsFailure(d); !reported || !e.RefusesWrites() {
				t.Errorf("the failure is reported: %v; writes are refused: %v", reported, e.RefusesWrites())
			}
			d.unkept.set(nil)
			if err := d.Unwritable(); err != nil || e.RefusesWrites() {
				t.Errorf("after the failure Unwritable is %v; writes are refused: %v", err, e.RefusesWrites())
			}
		})
	}
}

// That is the state of a server whose AOF has met a full disk, and is then switched off.
func TestRefusalOfAllWritesLastsUntilGrowthIsRefused(t *testing.T) {
	d, e := newUnstarted(t)
	d.unkept.set(syscall.ENOSPC)
	d.applyRefusal()
	d.saver.now.LastError = syscall.ENOSPC
	d.unkept.set(nil)
	if d.applyRefusal() == "" {
		t.Error("all writes are accepted before the disk is reviewed")
	}
	d.reviewBudget(true)
	if why := d.applyRefusal(); why != "" || !e.DiskIsFull() {
		t.Errorf("after the review, deletions get %q; growth is refused: %v", why, e.DiskIsFull())
	}
}
