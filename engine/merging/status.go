package merging

import (
	"fmt"
	"slices"
	"strconv"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// Status is how a Book is at present.
type Status struct {
	Counts
	// Keys is at most how many entries of the ledger wait for a sweep, and Bytes what all of it occupies.
	Keys  int
	Bytes int64
	// UnsettledBytes is about what those entries occupy.
	UnsettledBytes int64
	// Unsettled is how many partitions have changes that are not stable, and Awaited how many are to be taken whole.
	Unsettled, Awaited int
}

// Add adds that of another.
func (s *Status) Add(other Status) {
	s.Counts.add(other.Counts)
	s.UnsettledBytes += other.UnsettledBytes
	s.Keys, s.Bytes, s.Unsettled, s.Awaited = s.Keys+other.Keys, s.Bytes+other.Bytes, s.Unsettled+other.Unsettled, s.Awaited+other.Awaited
}

func (c *Counts) add(other Counts) {
	c.Conflicts, c.TypeConflicts, c.Early = c.Conflicts+other.Conflicts, c.TypeConflicts+other.TypeConflicts, c.Early+other.Early
	c.Transfers, c.Divergences, c.Failures = c.Transfers+other.Transfers, c.Divergences+other.Divergences, c.Failures+other.Failures
}

// Status is the present one.
func (b *Book) Status() Status {
	s := Status{Counts: b.counts}
	for _, db := range b.shard.LedgerDatabases() {
		s.Bytes += db.Bytes()
	}
	entries, bytes := b.noteTables()
	s.Keys = min(b.sweeps.last.waiting+b.sweeps.last.recent+b.sweeps.written, entries)
	s.UnsettledBytes = max(bytes-b.sweeps.keptBytesFor(b.reader.DataBytes()-s.Bytes), 0)
	for _, p := range b.mine {
		if !b.isStable(p) {
			s.Unsettled++
		}
		if p.awaited != nil || b.expectsOffer(p) {
			s.Awaited++
		}
	}
	return s
}

// noteTables measures the tables of heads and members.
func (b *Book) noteTables() (entries int, bytes int64) {
	for number, db := range b.shard.LedgerDatabases() {
		if (number-shard.LedgerFirst)%shard.LedgerTables <= membersTable {
			entries, bytes = entries+db.Len(), bytes+db.Bytes()
		}
	}
	return entries, bytes
}

// expectsOffer reports whether a site that is linked both ways has reported a floor which the partition lacks. The offer
// follows that site's search of its ledger, which may take long.
func (b *Book) expectsOffer(p *partition) bool {
	return slices.ContainsFunc(b.outlets, func(o *Outlet) bool {
		to := o.peers[p.number]
		return to != nil && !p.seen.Covers(to.floor) &&
			slices.ContainsFunc(b.inlets, func(in *Inlet) bool { return in.site == o.site && in.partitions.Has(p.number) })
	})
}

// Unconfirmed says of how many partitions another site has not reported to have all that this one has.
func (b *Book) Unconfirmed(site int) (partitions int) {
	for _, p := range b.mine {
		if r := p.report(uint8(site)); len(p.seen) > 0 && (r == nil || !r.Seen.Covers(p.seen)) {
			partitions++
		}
	}
	return partitions
}

// describedMembersMax is of how many members Describe tells.
const describedMembersMax = 100

// Describe tells what the ledger has of a key, in lines for people.
func (b *Book) Describe(database int, name []byte) []string {
	p := b.partitions[slot.PartitionOf(name)]
	k := b.open(database, name, p)
	lines := []string{fmt.Sprintf("partition %d seen %v settled %v", p.number, p.seen, p.horizon.Stable)}
	if len(p.ahead) > 0 {
		lines = append(lines, "partition arriving in steps")
	}
	k.fillText()
	lines = describe(describe(lines, "text", &k.head.Text), "deadline", &k.head.Deadline)
	for _, d := range k.head.Clears {
		lines = append(lines, fmt.Sprintf("members cleared by %v", d))
	}
	names := sortNames(k.shownNames(k.notedNames(nil)))
	for _, member := range names[:min(len(names), describedMembersMax)] {
		c := k.change(member)
		name := member[1:]
		if member[0] == datatype.TagNode {
			name = describeNode(member)
		}
		lines = describe(lines, fmt.Sprintf("%s %.64q", kindOf(member).Name, name), &c.place)
	}
	if len(names) > describedMembersMax {
		lines = append(lines, fmt.Sprintf("and %d more members", len(names)-describedMembersMax))
	}
	return lines
}

func describe(lines []string, what string, p *ledger.Place) []string {
	for _, w := range p.Writes {
		line := what + [...]string{ledger.Holds: " written", ledger.Gone: " removed", ledger.Expired: " expired"}[w.State] + " by " + w.Dot.String()
		if longer, isMarked := w.OutlivedBy(); isMarked && (isExpiry(w) || what == "deadline" && w.State == ledger.Expired) {
			line += ", outlived by " + longer.String()
		} else if w.State == ledger.Retimed && len(w.Value) > 0 {
			line = what + " timed by " + w.Dot.String()
		} else if len(w.Value) > 0 && what != "deadline" {
			line += fmt.Sprintf(" %.64q", w.Value)
		}
		if w.Deadline != 0 {
			line += " until " + strconv.FormatInt(w.Deadline, 10)
		}
		lines = append(lines, line)
	}
	for _, r := range p.Runs {
		lines = append(lines, fmt.Sprintf("%s added %v by %v to %v, of which %v is cleared", what, r.Total, r.First, r.Last, r.Gone))
	}
	return lines
}
