package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A consumer group has one position, and entries of other sites may arrive behind it. A group that is read at this site delivers those
// late, unless their own site has acknowledged them. That site never skips its own entries, so its position proves that. The positions
// of other sites do not: the entry may be late there too. In a whole partition, any position counts that is new to this site.

// lateEntries returns, by group, the names of the arriving entries that are to be delivered late. The key is a stream, and is yet to be changed.
func (k *key) lateEntries(in *keyMessage, x *meeting) (byGroup map[string][][]byte) {
	arrives := func(c change) bool { return c.name[0] == datatype.TagEntry && c.is.Exists && !c.was.Exists }
	first := slices.IndexFunc(k.changes, arrives)
	if first < 0 {
		return nil
	}
	for _, g := range datatype.GroupsBeyond(&k.merger, k.changes[first].name) {
		name := append([]byte{datatype.TagGroup}, g.Name...)
		if k.loadMember(name, &k.place); !g.HasConsumers && !slices.ContainsFunc(k.place.Writes, k.isOwnWrite) {
			continue
		}
		var theirs []ledger.Write
		if m := in.member(name); m != nil {
			theirs = m.place.Writes
		}
		for _, c := range k.changes[first:] {
			if c.name[0] != datatype.TagEntry || bytes.Compare(c.name[1:], g.Position) > 0 {
				break
			}
			if arrives(c) && !slices.ContainsFunc(theirs, func(w ledger.Write) bool {
				return (x.whole && !x.Mine.Has(w.Dot) || datatype.IsEntryOf(c.name, w.Dot.Site())) && bytes.Compare(c.name[1:], w.Value) <= 0
			}) {
				if byGroup == nil {
					byGroup = map[string][][]byte{}
				}
				byGroup[g.Name] = append(byGroup[g.Name], c.name)
			}
		}
	}
	return byGroup
}

func (k *key) isOwnWrite(w ledger.Write) bool { return w.Dot.Site() == k.site }

// queueLate is the second half of lateEntries, for the changed key.
func (k *key) queueLate(byGroup map[string][][]byte) {
	for group, entries := range byGroup {
		if typeOf(k.entry()) == object.Stream {
			datatype.DeliverLate(&k.merger, []byte(group), entries)
		}
	}
}
