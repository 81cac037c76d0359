package datatools

import (
	"fmt"
	"slices"

	"hyperkv/internal/origin"
	"hyperkv/internal/quantity"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

// readLogs reads all logs. It repairs none if a start is refused before it comes to them:
// nobody knows then what of them matters.
func (c *checker) readLogs(o journal.Options, refused bool) {
	reports, err := journal.Check(o, c.repair && !refused)
	for i := range reports {
		r := &reports[i]
		r.Refused = r.Refused || refused
		f := &r.Found
		name := fmt.Sprintf("log %d", r.Log)
		if r.Log == journal.CommitLog {
			name = "the commit log"
		}
		c.say("%s, %s: %s, %s, records %d to %d (synced up to %d), %s, %s", r.Folder, name, quantity.Of(uint64(f.Segments), "segment"),
			quantity.Bytes(f.Bytes), f.First, f.Last, f.Durable, quantity.Of(r.Units, "unit"), quantity.Of(r.Effects, "effect"))
		if r.Damage == nil && !r.Anew {
			if end := describeEnd(r); end != "" {
				c.say("  %s", end)
			}
			continue
		}
		c.say("  %s", c.describeDamage(r))
		if r.Repaired {
			c.rewritten = true
		} else {
			c.unrepaired++
		}
	}
	if err != nil {
		c.unrepaired++
		c.say("%s cannot be read on: %v", o.Dir, err)
	} else if !c.repair && !refused {
		c.predictDropped(o, reports)
	}
}

// giveUpJournal lets a directory start empty whose only data was a journal that is gone.
func (c *checker) giveUpJournal() {
	dir := c.folder(datadir.Journal)
	if _, err := journal.Replay(c.journalOptions()); err != nil {
		c.say("%s is incomplete: %v", dir, err)
	} else if !c.repair {
		c.say("%s is gone, and there is no snapshot: --repair would give it up, and lose all data", dir)
	} else if _, err := origin.BeginEpoch(c.dir); err != nil {
		c.say("%s cannot be given up: %v", dir, err)
	} else {
		c.say("%s is gone, and was given up: all that it had recorded is lost", dir)
	}
}

// predictDropped says what intact logs would lose if --repair cut the damaged logs off.
func (c *checker) predictDropped(o journal.Options, reports []journal.LogReport) {
	if !slices.ContainsFunc(reports, func(r journal.LogReport) bool { return !r.Refused && r.From > 0 && r.Damage != nil && !r.Anew }) {
		return
	}
	// A log that is begun anew does not end at its damage, so the replay would overstate the loss.
	if !slices.ContainsFunc(reports, func(r journal.LogReport) bool { return r.Anew }) {
		if found, err := journal.ReplayAsRepaired(o); err == nil {
			for _, tail := range found.Dropped {
				c.say("after --repair, %s", describeDropped(tail))
			}
			return
		}
	}
	c.say("after --repair, each log would end at its first command over several shards that another log has lost")
}

// describeEnd says what stood behind the end of a log that is as it may be, if anything did.
func describeEnd(r *journal.LogReport) string {
	f := &r.Found
	switch {
	case f.Restored > 0:
		return fmt.Sprintf("%s behind its end are in the commit log", quantity.Of(uint64(f.Restored), "record"))
	case f.CutLast > f.Last:
		return fmt.Sprintf("%s cannot be read on at byte %d, and nobody was promised what stood behind: %s up to record %d", f.CutPath, f.CutOffset,
			quantity.Of(f.CutLast-f.Last, "record"), f.CutLast)
	case f.Staged > 0:
		return fmt.Sprintf("its staging file has the last %s, as after a kill", quantity.Of(uint64(f.Staged), "record"))
	case f.CutPath != "":
		return fmt.Sprintf("%s ends at byte %d in the middle of a record, as after a loss of power; nobody was promised what is missing", f.CutPath, f.CutOffset)
	}
	return ""
}

// describeDamage says what is wrong with a log, and what a repair does to it.
func (c *checker) describeDamage(r *journal.LogReport) string {
	loss := "nothing that can be read"
	if r.Lost.Records > 0 {
		loss = fmt.Sprintf("%s with %s behind it", quantity.Of(r.Lost.Records, "record"), quantity.Of(r.Lost.Effects, "effect"))
	}
	what := fmt.Sprintf("it ends with record %d", r.Found.Last)
	if r.Damage != nil {
		what = r.Damage.Error()
	}
	mend, mended := "cut it off there", "it was cut off there"
	if r.Found.Segments == 0 {
		mend, mended = "begin it anew", "it was begun anew"
	}
	switch {
	case r.Refused:
		return what + ": a start would be refused in any case, so --repair leaves it as it is"
	case r.From == 0 && r.Repaired:
		return what + ": " + mended + "; a start needs nothing of this log"
	case r.From == 0:
		return what + ": a start needs nothing of this log; --repair would " + mend
	case r.Anew:
		if c.newest != nil {
			what += fmt.Sprintf(", in what snapshot %d holds", c.newest.Number)
		}
		if r.Repaired {
			return fmt.Sprintf("%s: the log was begun anew with record %d, which lost %s", what, r.From, loss)
		}
		return fmt.Sprintf("%s: --repair would begin the log anew with record %d, and lose %s", what, r.From, loss)
	case r.Repaired:
		return what + ": " + mended + ", which lost " + loss
	}
	return what + ": --repair would " + mend + ", and lose " + loss
}

func (c *checker) journalOptions() journal.Options {
	return journal.Options{Disk: c.disk, Dir: c.folder(datadir.Journal), Boot: disk.Boot(c.folder(datadir.Journal)), Shards: 1,
		Player: journal.IdlePlayer}
}
