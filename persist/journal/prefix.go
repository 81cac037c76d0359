package journal

import (
	"slices"

	"hyperkv/persist/wal"
)

// A moment has the LSN of the last record of each log, as all logs were at one instant. The records up to a moment are a
// prefix of all that was recorded, and so a state that the dataset once had.
//
// A crash leaves each log at an end of its own. A replay therefore goes only to the latest stored moment that all logs
// reach. Moments are stored in three places, so that this rule takes nothing that was promised:
//
//   - A sync pass stores its moment in the moments file, and syncs that file with the logs (momentfile.go).
//   - A round under Always stores its moment in the commit log, beside the copies (commitlog.go).
//   - The moment of a kill is in the heads file (heads.go). Where that file is of no use, as without staging, Commit
//     writes a moment to the moments file before replies leave.
//
// A moment may lie between the records of a multi-shard unit. The cut rule then drops that unit (cuts.go). A generation
// with a single log stores no moments, and neither did versions before orderedVersion: their logs are replayed to the end.
type moment []uint64

// reachedBy reports whether no log ends before the moment.
func (m moment) reachedBy(ends []uint64) bool {
	for log, lsn := range m {
		if ends[log] < lsn {
			return false
		}
	}
	return true
}

// advanceTo makes m the later of two moments.
func (m moment) advanceTo(other moment) {
	for log, lsn := range other {
		m[log] = max(m[log], lsn)
	}
}

// takeMoment returns the present moment, in the memory of another. It leaves out the marks of idle logs, which need no sync.
func (j *Journal) takeMoment(reuse moment) moment {
	now := wal.AppendMoment(reuse[:0], j.wals)
	for log, l := range j.wals {
		now[log] = min(now[log], l.Recorded())
	}
	return now
}

// A logEnd is what a first pass has found at the end of a log.
type logEnd struct {
	held uint64 // the last record
	// lastUnit and unitBefore are the last two records that are no marks; 0 if there are none.
	lastUnit, unitBefore uint64
	damaged              bool // the log lacks a record that was durable
}

// storedMoments are the moments in the files of a generation.
type storedMoments struct {
	slots  [slotCount]moment // nil where a slot is torn
	rounds [][]place         // see momentGroup
	heads  storedHeads
}

// latestSynced returns the slot of the latest sync pass that all logs reach, or -1. After a crash there always is one.
func (s *storedMoments) latestSynced(held []uint64) (slot int) {
	slot = -1
	for i, m := range s.slots[:firstWrittenSlot] {
		if m != nil && m.reachedBy(held) && (slot < 0 || s.slots[slot].reachedBy(m)) {
			slot = i
		}
	}
	return slot
}

// prefix returns the last record of each log that belongs to the longest known prefix. from is where the replay begins.
// Damaged logs are not mended by shortening the others: then, and without moments, all logs go as far as they can.
func (s *storedMoments) prefix(from []uint64, logs []logEnd) []uint64 {
	held := heldBy(logs)
	if s.latestSynced(held) < 0 || slices.ContainsFunc(logs, func(l logEnd) bool { return l.damaged }) {
		return held
	}
	latest := make(moment, len(logs))
	for log, next := range from {
		latest[log] = min(next-1, held[log])
	}
	for _, m := range s.slots {
		if m.reachedBy(held) {
			latest.advanceTo(m)
		}
	}
	for _, changed := range s.rounds {
		if slices.ContainsFunc(changed, func(p place) bool { return held[p.log] < p.lsn }) {
			break
		}
		for _, p := range changed {
			latest[p.log] = max(latest[p.log], p.lsn)
		}
	}
	latest.advanceTo(s.heads.moment(latest, logs))
	return latest
}

func heldBy(logs []logEnd) []uint64 {
	held := make([]uint64, len(logs))
	for log, l := range logs {
		held[log] = l.held
	}
	return held
}
