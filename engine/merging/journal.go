package merging

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A Bloom filter, a top-k list or a t-digest merges by a journal (datatype.Journal). The ledger then has these members of the key:
//
//	member     name        bytes
//	anchor     tag         the shape                      each write renews it, and the key lives as long as the anchor does
//	base       tag │ dot   1 │ start │ content            a write that has replaced the value by one that is not blank
//	           tag │ dot   2 │ start │ vintage │ content  the value as it was when its journal began: see journalolder.go
//	addition   tag │ dot   0 │ start │ additions          what one command has added
//	summary    tag │ dot   1 │ start │ additions          those of one writer up to the dot, compacted, under the name of the last
//
// The start is there unless the dot's life is 0. It tells apart two starts that have drawn one life, since the later may lack entries of the earlier.
//
// The anchor merges like any member. The others are entries, which never change and have no tombstones:
//
//  1. The value is the latest base, or else a blank of the anchor's shape, plus all additions and summaries.
//  2. A write that is no addition clears all members, as DEL does. Concurrent additions outlive it.
//  3. A site applies arriving additions to its value. After any other change of the entries, it builds the value anew.
//  4. Each site folds additions into summaries by itself: when they are stable, or when the journal is too long. That is no change,
//     and has no dot. A site that lacks the last addition of a summary is sent the summary.
//
// A Bloom filter can be united with another, so the filter itself stands for its bases and summaries. These are empty in the ledger. The
// first one in a message carries the filter, and concurrent bases all count.
//
// journalrecord.go has the writes, journalmerge.go the merge, and journalolder.go the form that sites below dotsLevel know.

// A journalEntry is a base, an addition or a summary. Its bytes stay until the next key.
type journalEntry struct {
	name []byte
	dot  ledger.Dot
	// stored is the mark, the start and the bytes.
	stored []byte
}

const markAddition, markState, markConverted = 0, 1, 2

// startBytes is the length of the start in an entry with a dot.
func startBytes(d ledger.Dot) int { return dotBytes * int(min(d.Writer().Life(), 1)) }

func (e journalEntry) start() []byte    { return e.stored[1:][:startBytes(e.dot)] }
func (e journalEntry) bytes() []byte    { return e.stored[e.headBytes():] }
func (e journalEntry) isAddition() bool { return e.stored[0] == markAddition }
func (e journalEntry) isBase() bool     { return kindOf(e.name).Role == datatype.Base }
func (e journalEntry) isSummary() bool  { return !e.isAddition() && !e.isBase() }

// headBytes is the length of what stands before the bytes.
func (e journalEntry) headBytes() int {
	if e.stored[0] == markConverted {
		return 1 + startBytes(e.dot) + dotBytes
	}
	return 1 + startBytes(e.dot)
}

// precedes reports whether a summary under the name of a later entry would include this one.
func (e journalEntry) precedes(later journalEntry) bool {
	return e.name[0] == later.name[0] && ledger.Vector{{Last: later.dot}}.Has(e.dot) && bytes.HasPrefix(e.start(), later.start())
}

func compareEntries(a, b journalEntry) int {
	if a.name[0] != b.name[0] {
		return cmp.Compare(a.name[0], b.name[0])
	}
	return cmp.Compare(a.dot, b.dot)
}

// journalOf is nil unless a type merges by a journal.
func journalOf(t object.Type) *datatype.Journal {
	if t <= object.String {
		return nil
	}
	return datatype.Of(t).Members.Journal
}

func isJournalEntry(name []byte) bool { return kindOf(name).Role >= datatype.Base }

// isNested reports whether a member is merged after the key's other members, by rules of its own.
func isNested(name []byte) bool { return isInner(name) || isJournalEntry(name) }

func (k *key) anchorName(j *datatype.Journal) []byte { return append(k.room(1), j.Tags[0]) }

// anchor returns the anchor of a type with a journal, as it is stored. It is valid until the next call.
func (k *key) anchor(j *datatype.Journal) *ledger.Place {
	k.loadMember(k.anchorName(j), &k.journal.anchor)
	return &k.journal.anchor
}

// isJournaled reports whether the key has a journal of a type.
func (k *key) isJournaled(t object.Type) bool {
	j := journalOf(t)
	return j != nil && ledger.Any(k.anchor(j).Writes, ledger.Holds)
}

// shape is that of the data, which has a type with a journal.
func (k *key) shape(t object.Type) []byte {
	const usualBytes = 24
	v, _ := k.value(t)
	return journalOf(t).AppendShape(k.room(usualBytes), v)
}

// journalEntries returns those of the ledger, in the order of their names.
func (k *key) journalEntries() (all []journalEntry) {
	h, ok := k.members()
	if !ok {
		return nil
	}
	all = make([]journalEntry, 0, h.Len())
	h.Each(func(name, stored object.Element, _ int64) bool {
		if name := k.keepElement(name); isJournalEntry(name) && k.place.Load(k.keepElement(stored)) == nil {
			all = append(all, journalEntry{name, k.place.Writes[0].Dot, k.place.Writes[0].Value})
		}
		return true
	})
	slices.SortFunc(all, compareEntries)
	return all
}

// newJournalEntry returns one with the dot of this site's present change.
func (k *key) newJournalEntry(tag, mark byte, bytes []byte) journalEntry {
	stored := binary.LittleEndian.AppendUint64(append(k.room(1+dotBytes+len(bytes)), mark), k.partition.begun)[:1+startBytes(k.dot())]
	return journalEntry{binary.BigEndian.AppendUint64(append(k.room(1+dotBytes), tag), uint64(k.dot())), k.dot(), append(stored, bytes...)}
}

func (k *key) storeJournalEntry(e journalEntry) {
	k.place.Reset()
	k.place.Set(ledger.Write{Dot: e.dot, Value: e.stored})
	k.storeMember(e.name, &k.place)
}

func (k *key) dropJournalEntries(entries []journalEntry) {
	names := make([][]byte, 0, min(len(entries), batchMembers))
	for some := range slices.Chunk(entries, batchMembers) {
		for _, e := range some {
			names = append(names, e.name)
		}
		k.dropMembers(names...)
		names = names[:0]
	}
}

// sumOfJournal lets CRDT.DIGEST tell whether sites have the same additions. It sums the last dot of each site, which folding keeps. An older site
// may have had the settled entries without their journal.
func (k *key) sumOfJournal() (sum uint64) {
	if !k.sumsJournals {
		return 0
	}
	last := map[uint8]uint64{}
	for _, e := range k.journalEntries() {
		if !k.partition.horizon.Settled.Has(e.dot) {
			last[e.dot.Site()] = max(last[e.dot.Site()], e.dot.Number())
		}
	}
	for site, number := range last {
		sum += mix(mix(k.reader.FirstHash, uint64(site)), number)
	}
	return sum
}

// concatenate returns the additions of entries, which are no bases.
func concatenate(entries []journalEntry) (additions []byte) {
	for _, e := range entries {
		additions = append(additions, e.bytes()...)
	}
	return additions
}

// foldJournal is step 4 for some of the key's entries. With each of them, these must have the earlier ones of its writer.
func (k *key) foldJournal(j *datatype.Journal, entries []journalEntry) {
	shape := ledger.Greatest(k.anchor(j).Writes).Bytes
	for rest := slices.DeleteFunc(entries, journalEntry.isBase); len(rest) > 0; {
		last := rest[0] // A site's life 0 comes first, and takes in the other lives.
		for _, e := range rest {
			if e.dot.Writer() == last.dot.Writer() && last.precedes(e) {
				last = e
			}
		}
		folded := make([]journalEntry, 0, len(rest))
		rest = slices.DeleteFunc(rest, func(e journalEntry) bool {
			precedes := e.precedes(last)
			if precedes && e.dot != last.dot {
				folded = append(folded, e)
			}
			return precedes
		})
		if len(folded) == 0 && last.isSummary() {
			continue
		}
		var summary []byte
		if j.Compact != nil {
			summary = j.Compact(shape, append(concatenate(folded), last.bytes()...))
		}
		last.stored = slices.Concat([]byte{markState}, last.start(), summary)
		k.storeJournalEntry(last)
		k.dropJournalEntries(folded)
	}
}

// sweepAddition reports whether a stable note is an addition, and then has the sweep fold its key's journal.
func (b *Book) sweepAddition(n *noted) bool {
	if n.member == nil || !isJournalEntry(n.member) || n.place.Writes[0].Value[0] != markAddition {
		return false
	}
	if queued := b.sweeps.untrimmed; !slices.ContainsFunc(queued, func(q named) bool { return compareKeys(q, n.named) == 0 && q.member != nil && isJournalEntry(q.member) }) {
		b.sweeps.untrimmed = append(queued, named{database: n.database, key: bytes.Clone(n.key), member: bytes.Clone(n.member)})
	}
	return true
}

// foldStable folds the stable additions of the journal that has a member.
func (k *key) foldStable(member []byte) {
	stable := k.partition.horizon.Stable
	k.foldJournal(kindOf(member).Type().Members.Journal, slices.DeleteFunc(k.journalEntries(), func(e journalEntry) bool { return !stable.Has(e.dot) }))
}

// A journal may have journalBytesMin plus journalGrowth times the bytes of its value, up to journalBytesMax. That is room for all items of
// a Bloom filter that grows while a peer is away. Beyond it, the older half is folded. The length is measured once in journalStep entries.
const (
	journalBytesMin, journalBytesMax = 1 << 20, 16 << 20
	journalGrowth, journalStep       = 32, 128
)

// isJournalTooLong is asked when a journal has got some entries, and the data shows them.
func (k *key) isJournalTooLong(added int) bool {
	h, ok := k.members()
	switch {
	case !ok:
		return false
	case k.journalEntriesMax != 0:
		return h.Len() > k.journalEntriesMax
	case h.Len() < journalStep || h.Len()%journalStep >= added:
		return false
	}
	e := k.entry()
	return e.Exists() && k.ledgerEntry(membersTable).ValueBytes() > min(journalBytesMin+journalGrowth*e.ValueBytes(), journalBytesMax)
}

func (k *key) boundJournal(j *datatype.Journal, added int) {
	if !k.isJournalTooLong(added) {
		return
	}
	entries := k.journalEntries()
	numbers := make([]uint64, len(entries))
	for i, e := range entries {
		numbers[i] = e.dot.Number()
	}
	slices.Sort(numbers)
	k.foldJournal(j, slices.DeleteFunc(entries, func(e journalEntry) bool { return e.dot.Number() > numbers[len(numbers)/2] }))
}
