package journal

import (
	"errors"
	"runtime"
	"slices"

	"hyperkv/persist/wal"
)

// The cut rule says where the replay of each log of a Linked generation ends, before it begins:
//
//  1. Each log ends where it can no longer be read.
//  2. A log ends before its first record whose link points beyond the end of the linked log.
//  3. Step 2 is repeated until no end moves.
//
// The records of a unit form a ring, so one that is lost or cut takes all the others with it, and whatever stands
// behind them. Nothing promised is cut: all records of a unit are appended before any of its turns is released, and
// each commit and sync pass covers all logs. The files stay as they are and nothing is added to them, so every later
// start finds the same ends.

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

// findEnds returns the last record to replay of each log of a Linked generation, and the last that each log holds.
func (j *Journal) findEnds(g generation, from []uint64, copies [][]byte) (ends, held []uint64, err error) {
	links, held := make([]logLinks, g.Shards), make([]uint64, g.Shards)
	readers := make(chan struct{}, runtime.GOMAXPROCS(0)) // each holds a segment in memory
	err = each(g.Shards, func(log int) (err error) {
		readers <- struct{}{}
		defer func() { <-readers }()
		held[log], err = j.readLinks(g, log, from[log], copies[log], func(next link) { links[log].add(next, g.Shards) })
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	ends = slices.Clone(held)
	return ends, held, applyCutRule(links, ends, func(log int) error {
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

// readLinks shows the links of a log from a record on, and returns the log's last record. A damaged log ends where
// a repair would end it; the replay reports the damage.
func (j *Journal) readLinks(g generation, log int, from uint64, copies []byte, visit func(link)) (last uint64, err error) {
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
	if _, damaged := errors.AsType[*wal.DamageError](err); damaged {
		err = nil
	}
	return read.Last, err
}
