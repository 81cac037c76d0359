package journal

import (
	"errors"
	"runtime"
	"slices"

	"hyperkv/persist/wal"
)

// The cut rule says where the replay of each log of a Linked generation ends, before it begins:
//
//  1. Each log ends at the latest moment that all logs reach (prefix.go), or else where it can no longer be read.
//  2. A log ends before its first record whose link points beyond the end of the linked log.
//  3. Step 2 is repeated until no end moves.
//
// The records of a unit form a ring, so one that is lost or cut takes all the others with it, and whatever stands
// behind them. Nothing promised is cut: all records of a unit are appended before any of its turns is released, and
// each commit and sync pass covers all logs.

// A link leads from a record to the next record of its unit.
type link struct {
	lsn uint64
	to  place
}

// brokenBy reports whether the link points beyond the end of its log.
func (l link) brokenBy(ends []uint64) bool { return l.to.lsn > ends[l.to.log] }

// linksMax is how many links of one log are held in memory. A log is read again for a cut that lies before those.
const linksMax = 1 << 14

// logLinks are the links of one log up to its end.
type logLinks struct {
	last []link
	// farthest has, for each log, the greatest LSN that the links before those point to; nil if there are none.
	farthest []uint64
}

func (l *logLinks) add(next link, logs int) {
	if len(l.last) == linksMax {
		if l.farthest == nil {
			l.farthest = make([]uint64, logs)
		}
		for _, old := range l.last[:linksMax/2] {
			l.farthest[old.to.log] = max(l.farthest[old.to.log], old.to.lsn)
		}
		l.last = slices.Delete(l.last, 0, linksMax/2)
	}
	l.last = append(l.last, next)
}

func (l *logLinks) brokenEarlier(ends []uint64) bool {
	for log, lsn := range l.farthest {
		if lsn > ends[log] {
			return true
		}
	}
	return false
}

// applyCutRule lowers the ends to the fixed point of the cut rule. reread reads the links of a log again, up to its
// first broken link, and lowers the log's end to there.
func applyCutRule(links []logLinks, ends []uint64, reread func(log int) error) error {
	for moved := true; moved; {
		moved = false
		for log := range links {
			l := &links[log]
			if l.brokenEarlier(ends) {
				if err := reread(log); err != nil {
					return err
				}
				moved = true
			} else if i := slices.IndexFunc(l.last, func(next link) bool { return next.brokenBy(ends) }); i >= 0 {
				ends[log], l.last, moved = l.last[i].lsn-1, l.last[:i], true
			}
		}
	}
	return nil
}

// A replayPlan is what a first pass over the files of a generation has found.
type replayPlan struct {
	copies [][]byte // for each log, from the commit log
	// ends has the last record to replay of each log, and held the last that each log holds. Both are nil if the
	// generation has a single log or is not Linked.
	ends, held []uint64
	syncedSlot int // see storedMoments.latestSynced
}

// plan reads the files of a generation. A server may be using them, so each file is read before those that it relies on.
func (j *Journal) plan(g generation, from []uint64) (p replayPlan, err error) {
	var stored storedMoments
	p.syncedSlot = -1
	if stored.heads, err = j.readHeads(g); err != nil {
		return p, err
	}
	if p.copies, stored.rounds, err = j.copies(g); err != nil || !g.Linked || g.Shards == 1 {
		return p, err
	}
	if stored.slots, err = j.readSlots(g); err != nil {
		return p, err
	}
	links, logs := make([]logLinks, g.Shards), make([]logEnd, g.Shards)
	readers := make(chan struct{}, runtime.GOMAXPROCS(0)) // each holds all segments of its log open
	err = each(g.Shards, func(log int) (err error) {
		readers <- struct{}{}
		defer func() { <-readers }()
		logs[log], err = j.readLinks(g, log, from[log], p.copies[log], func(next link) { links[log].add(next, g.Shards) })
		return err
	})
	if err != nil {
		return p, err
	}
	later, err := j.readHeads(g)
	if err != nil {
		return p, err
	}
	stored.heads.compare(later)
	p.ends, p.held = stored.prefix(from, logs), heldBy(logs)
	p.syncedSlot = stored.latestSynced(p.held)
	for log, end := range g.ReplayEnds {
		p.ends[log] = min(end, p.held[log])
	}
	return p, j.cutAtLinks(g, from, p.copies, links, p.ends)
}

// cutAtLinks applies the cut rule to the ends of a generation.
func (j *Journal) cutAtLinks(g generation, from []uint64, copies [][]byte, links []logLinks, ends []uint64) error {
	for log, end := range ends {
		links[log].last = slices.DeleteFunc(links[log].last, func(l link) bool { return l.lsn > end })
	}
	return applyCutRule(links, ends, func(log int) error {
		links[log] = logLinks{}
		_, err := j.readLinks(g, log, from[log], copies[log], func(next link) {
			switch {
			case next.lsn > ends[log]:
			case next.brokenBy(ends):
				ends[log] = next.lsn - 1
			default:
				links[log].add(next, g.Shards)
			}
		})
		return err
	})
}

// readLinks shows the links of a log from a record on, and returns the log's end. A damaged log ends where
// a repair would end it; the replay reports the damage.
func (j *Journal) readLinks(g generation, log int, from uint64, copies []byte, visit func(link)) (end logEnd, err error) {
	o := j.begun(g, log)
	o.Copies, o.AsRepaired = copies, true
	unreported := 0
	read, err := wal.Check(o, func(r wal.Record) error {
		if unreported += len(r.Payload); unreported >= progressBytes && j.o.Progress != nil {
			unreported = 0
			if err := j.o.Progress(0); err != nil {
				return err
			}
		}
		end.unitBefore, end.lastUnit = end.lastUnit, r.LSN
		if r.LSN < from || !isLinked(r.Kind) {
			return nil
		}
		h, _, err := decodeHeader(r)
		if err != nil || h.next.log >= g.Shards || h.next.log == log {
			return errFormat
		}
		visit(link{r.LSN, h.next})
		return nil
	}, nil)
	end.held = read.Last
	if _, damaged := errors.AsType[*wal.DamageError](err); damaged {
		end.damaged, err = true, nil
	}
	return end, err
}
