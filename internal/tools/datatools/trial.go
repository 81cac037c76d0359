package datatools

import (
	"context"
	"fmt"
	"strconv"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/quantity"
	"hyperkv/persist/backend"
	"hyperkv/persist/journal"
)

// tryReplay runs the effects that a start would replay, and updates the expected start. Intact records can still need
// keys that are lost: older versions have repaired logs without marking the gap, and a repair now marks it.
func (c *checker) tryReplay(start *expectedStart) {
	if start.err != nil || start.repeated.Effects == 0 {
		return
	}
	trial, err := c.replayInMemory(start.settings, func(*durable.Data) {})
	start.repeated.Skipped = trial.Skipped
	switch {
	case err != nil || trial.Rejected == 0:
		start.err = err
	case !c.repair:
		start.err = fmt.Errorf("the log has writes that depend on lost records, such as %w: --repair would let a start skip %s",
			trial.FirstRejection, quantity.Of(trial.Rejected, "write"))
	default:
		o := c.journalOptions()
		if _, start.err = start.basis.Journal(&o); start.err == nil {
			start.err = journal.MarkGap(o)
		}
		if start.err == nil {
			start.repeated.Skipped += trial.Rejected
			c.rewritten = true
			c.say("%s had lost records on which later writes depend, such as %v: that was noted in %s", o.Dir, trial.FirstRejection, journal.MetaName)
		}
	}
	if start.err == nil && trial.Loss.Needed {
		c.salvage(start, trial.Loss)
	}
}

// replayInMemory recovers the directory in an engine of this process, which takes as much memory as a start.
// look is shown the result.
func (c *checker) replayInMemory(needed StartSettings, look func(*durable.Data)) (trial durable.Trial, err error) {
	err = c.withEngine(needed, func(d *durable.Data) (err error) {
		if trial, err = d.TrialReplay(context.Background()); err == nil {
			look(d)
		}
		return err
	})
	return trial, err
}

// withEngine gives replay an empty engine for the directory.
func (c *checker) withEngine(needed StartSettings, replay func(*durable.Data) error) error {
	settings := map[string]string{"data_dir": c.dir, "databases": strconv.Itoa(max(needed.Databases, 1))}
	if needed.Site { // any number replays the CRDT metadata
		settings["site_id"] = "1"
	}
	salvages := c.unreadable > 0 && !needed.Site && needed.Backend != backend.External // a site's CRDT metadata would still have the keys
	if salvages {
		settings["storage_backend"], settings["max_memory"] = needed.Backend, "0" // no checkpoint would make room
	}
	cfg, err := config.FromMap(settings)
	if err != nil {
		return err
	}
	e, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families()})
	if err != nil {
		return err
	}
	defer e.Close()
	e.Shards.ExpiryHeld.Add(1)
	d := durable.New(e, durable.Options{Config: cfg})
	defer d.Close()
	c.meter.Begin("replaying", d.Size())
	c.meter.Watch(d.Read)
	defer c.meter.Watch(nil)
	if salvages {
		d.AllowSalvage()
	}
	return replay(d)
}
