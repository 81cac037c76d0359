package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
)

// Live values keep their dots, so that the changes of a site of any age merge like those of a connected one. A sweep walks the ledger,
// and collects the rest of each stable note: tombstones, cleared runs, and the losers of conflicts. It packs what is left (pack.go). A site that lacks a collected
// tombstone lacks the floor too, so it takes the partition whole, and there removes each value that the sender has seen and lacks.

// sweeps is the state of a Book's sweeps.
type sweeps struct {
	walk *ledgerWalk // nil unless one is under way
	// wanted says that a horizon has risen since the last began, so many steps ago.
	wanted bool
	steps  int
	packs  bool // the one under way
	// last is what the last sweep has found, and current what the one under way has so far.
	last, current sweepCount
	// written counts the notes that were stored since the last sweep began, and writtenBefore those before the one under way.
	written, writtenBefore int
	// keptBytes is about how much of the ledger the last sweep has kept, for dataBytes of keys.
	keptBytes, dataBytes int64
	// untrimmed are the notes of one step that need their keys.
	untrimmed []named
}

// A sweepCount counts the notes that stay: because they are stable and live, or because they are not stable yet. recent are the kept
// ones that a later sweep is going to pack.
type sweepCount struct{ kept, waiting, recent int }

const (
	// While writes go on, a sweep waits until the entries that it could remove have 1/sweepParts of the size of the data, or for
	// sweepStepsMax. Meanwhile keys that are written again and again replace their entries in place.
	sweepParts, sweepStepsMax = 32, 60
	// Each sweep meets all kept notes again. So it waits one step for each keptPerStep of them, or one write for each keptPerWrite.
	keptPerStep, keptPerWrite = 20_000, 8
	// While its partition is written, a note is packed only after packAfterMillis, or most writes would have to unpack one.
	packAfterMillis = 60_000
)

// considerSweep is called at each step of Advance. quiet says that all changes are stable.
func (b *Book) considerSweep(quiet bool) {
	s := &b.sweeps
	again := s.last.kept
	if quiet {
		again -= s.last.recent
	}
	if s.steps++; s.walk != nil || !s.wanted || s.steps < again/keptPerStep && s.written < again/keptPerWrite {
		return
	}
	// A sweep meets all that is not stable too, so with one at each step it would meet each such note three times.
	if status := b.Status(); quiet || s.steps >= sweepStepsMax || s.steps >= 3 && status.UnsettledBytes*sweepParts > b.reader.DataBytes()-status.Bytes {
		s.walk, s.wanted, s.steps, s.writtenBefore = new(ledgerWalk), false, 0, s.written
		s.packs = b.mayPack()
	}
}

// Sweep takes a step of the sweep that is under way, and says whether there is more.
func (b *Book) Sweep() (more bool) {
	s := &b.sweeps
	if s.walk == nil {
		return false
	}
	more = s.walk.step(b, b.sweepNote)
	for _, n := range s.untrimmed {
		b.open(n.database, n.key, b.partitionOf(n.key)).trim(n.member)
	}
	if s.untrimmed = nil; more {
		return true
	}
	b.shard.DropLedger(false)
	s.walk, s.last, s.current, s.written = nil, s.current, sweepCount{}, s.written-s.writtenBefore
	_, noteBytes := b.noteTables()
	s.keptBytes = int64(float64(noteBytes) * float64(s.last.kept) / float64(max(s.last.kept+s.last.waiting, 1)))
	s.dataBytes = b.reader.DataBytes() - b.Status().Bytes
	return false
}

// keptBytesFor estimates the part of the ledger that no sweep frees, now that the keys have some size.
func (s *sweeps) keptBytesFor(dataBytes int64) int64 {
	if dataBytes >= s.dataBytes {
		return s.keptBytes
	}
	return int64(float64(s.keptBytes) * float64(max(dataBytes, 0)) / float64(s.dataBytes))
}

func (b *Book) sweepNote(p *partition, n *noted) {
	s := &b.sweeps
	if n.forgotten = n.within(p.horizon.Settled) && (n.member == nil || kindOf(n.member).Role == datatype.NoRole); n.forgotten {
		return
	}
	if !p.isStableNote(n) {
		s.current.waiting++
		return
	}
	if b.sweepAddition(n) {
		return
	}
	var needsKey bool
	isAway := func(site uint8) bool { return b.isAway(p, site) }
	if h := &n.head; n.member == nil {
		needsKey = trimHead(h, isAway) || h.Text.IsZero()
		n.forgotten = h.Text.IsZero() && h.Deadline.IsZero()
	} else {
		needsKey = n.place.Trim(kindOf(n.member).Rule, isAway)
		n.forgotten = n.place.IsZero()
	}
	if !n.forgotten && s.packs && n.isPackable() {
		switch {
		case needsKey: // the next sweep finds it trimmed
			s.wanted = true
		case b.isRecent(p, n):
			s.wanted, s.current.recent = true, s.current.recent+1
		default:
			n.forgotten = b.pack(p, n)
		}
	}
	if n.kept = !n.forgotten; !n.kept {
		return
	}
	if s.current.kept++; needsKey {
		s.untrimmed = append(s.untrimmed, named{database: n.database, key: bytes.Clone(n.key), member: bytes.Clone(n.member)})
	}
}

func (b *Book) isRecent(p *partition, n *noted) bool {
	for d := range n.dots {
		if d.Millis() > b.engine.NowMillis()-packAfterMillis {
			return !p.horizon.Stable.Covers(p.seen)
		}
	}
	return false
}

// isAway reports whether a site may lack stable changes of a partition, as one does that was left behind or removed. A relayed site
// takes the partition from a site that hears it.
func (b *Book) isAway(p *partition, site uint8) bool {
	report := p.report(site)
	return site != b.site && !slices.Contains(b.relayed, site) && (report == nil || !report.Seen.Covers(p.horizon.Floor))
}

// trimHead is ledger.Place.Trim for a stable head.
func trimHead(h *ledger.Head, isAway func(site uint8) bool) (trimmed bool) {
	trimmed, h.Clears = h.Text.Trim(ruleOfStrings, isAway) || len(h.Clears) > 0, h.Clears[:0]
	if !h.Deadline.IsZero() && !ledger.Any(h.Deadline.Writes, ledger.Holds) {
		h.Deadline.Reset()
		return true
	}
	had := len(h.Deadline.Writes)
	h.Deadline.Writes = slices.DeleteFunc(h.Deadline.Writes, func(w ledger.Write) bool { return w.State == ledger.Expired })
	return trimmed || len(h.Deadline.Writes) < had
}

// trim stores what is left of a stable member, or of the head if there is no name.
func (k *key) trim(member []byte) {
	written, isAway := k.sweeps.written, func(site uint8) bool { return k.isAway(k.partition, site) }
	if member != nil && isJournalEntry(member) {
		k.foldStable(member)
	} else if member != nil {
		k.loadMember(member, &k.place)
		k.place.Trim(kindOf(member).Rule, isAway)
		k.storeMember(member, &k.place)
	} else if h := k.loadHead(); slices.ContainsFunc(h.Deadline.Writes, k.isOwnDeadline) && !k.shallowEntry().Exists() {
		// A deadline without a key would apply to the key's next life, at the sites that have yet to sweep. So it goes by a change.
		// Only its own site makes that, because another may lack the key for its feature level.
		h.Deadline.Set(ledger.Write{Dot: k.ownDot(nil), State: ledger.Gone})
		k.storeHead()
		written++
	} else if trimHead(h, isAway); !bytes.Equal(h.Store(k.buffer[:0]), k.shownText(k.ledgerEntry(headsTable)).Bytes) {
		k.storeHead()
	}
	k.sweeps.written = written
	k.markUnsent(false)
}

func (k *key) isOwnDeadline(w ledger.Write) bool {
	return w.State == ledger.Holds && w.Dot.Site() == k.site
}
