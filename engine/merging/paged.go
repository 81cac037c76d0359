package merging

import (
	"bytes"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// With a storage backend, a large collection is paged (shard/disk_paging.go). It stays so while sites exchange only some of its members:
//
//  1. Each end of a link fetches the leaves of the members that it names. Whoever needs all members has the value loaded whole.
//  2. An outlet reads those members once before it sends, and so meets an unreadable leaf in time (unreadable.go).
//  3. A merge cannot tell beforehand which other leaves its commands are going to read. So a message with paged keys is undone if a read
//     fails. The inlet then falls behind in that partition, as for any unreadable value.

var (
	membersRead    = &shard.Portion{OfAny: true, Ends: true, Select: func(s *object.Selector, members [][]byte) { s.Read(members, 1) }}
	membersChanged = &shard.Portion{OfAny: true, Ends: true, Select: func(s *object.Selector, members [][]byte) { s.Change(members, 1) }}
)

// pagedNamesMax is how many keys and members a frame may have without its values being loaded whole. Effects that may be undone
// are not compacted.
const pagedNamesMax = 8 * batchMembers

// isPaged reports whether a value is in memory without some of its leaves.
func isPaged(e keyspace.Entry) bool { return e.Exists() && !e.IsStub() && shard.OnDisk(e) }

// portionOf is step 1 for a name on the roll, whose key is open. The Portion is nil for the whole value.
func (o *Outlet) portionOf(k *key, n named) (_ *shard.Portion, members [][]byte) {
	if k.sendsAll(o.peers[k.partition.number].skipped()) {
		return nil, nil
	}
	if len(n.member) > 0 {
		members = append(members, bytes.Clone(n.member[1:]))
	}
	return membersRead, members
}

// portion is step 1 for a key of a message.
func (m *keyMessage) portion(of *message) (_ *shard.Portion, members [][]byte) {
	if m.all || of.kind == kindWhole {
		return nil, nil
	}
	for i := range m.members {
		members = append(members, m.members[i].name[1:])
	}
	return membersChanged, members
}

// joinPaged is step 3.
func (in *Inlet) joinPaged(r *ledger.Reader, p *partition, token uint64) {
	b, keys, taken, now := in.book, *r, in.taken, in.book.runner.Now
	var isJoined bool
	err := b.runner.UndoReadFailure(func() { isJoined = in.joinChanges(r, p, token) })
	if err == nil {
		if isJoined {
			in.finish(p)
		}
		return
	}
	b.log.Error("a value cannot be read: its partition is fetched from another site", "database", b.key.database, "key", shortName(b.key.name), "err", err)
	b.merging, b.runner.Now = true, now // an expiry may have been cut short
	*r, in.taken, b.ackLog = keys, taken, ackLog{}
	in.fallBehind(r, p)
}
