package merging

import (
	"cmp"
	"slices"

	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// stepKeys is about how many keys or members one step of a walk visits.
const stepKeys = 256

// A scan copies the names of one database, some at a time.
type scan struct {
	database int
	cursor   uint64
	keys     [][]byte
	bytes    []byte
	// repeats says that some keys may have come twice.
	repeats bool
	// wants chooses the keys, nil all. It may come to want fewer.
	wants func(key []byte) bool
}

func (s *scan) skips(key []byte) bool { return s.wants != nil && !s.wants(key) }

// next has the next keys, and says whether they are the last.
func (s *scan) next(b *Book, also func(e keyspace.Entry) (wanted bool)) (last bool) {
	s.keys, s.bytes = s.keys[:0], s.bytes[:0]
	db := b.reader.DBAt(s.database)
	s.repeats = s.repeats || db.ScanRepeats(b.shard, s.cursor)
	for met := 0; met < stepKeys && !last; met, last = met+1, s.cursor == 0 {
		s.cursor = db.Scan(b.shard, s.cursor, func(e keyspace.Entry) {
			if met++; s.skips(e.Key()) {
				return
			}
			if also == nil || also(e) {
				s.bytes = append(s.bytes, e.Key()...)
				s.keys = append(s.keys, slices.Clip(s.bytes[len(s.bytes)-len(e.Key()):]))
			}
		})
	}
	return last
}

// A dataWalk visits the keys of a shard while commands go on: at least once those that are there all the time.
type dataWalk struct{ scan }

// step visits some, and says whether there are more.
func (w *dataWalk) step(b *Book, visit func(p *partition, database int, key []byte)) (more bool) {
	for ; w.database < b.reader.Databases(); w.database, w.cursor = w.database+1, 0 {
		if b.reader.DBAt(w.database).Len() == 0 {
			continue
		}
		last := w.next(b, nil)
		for _, key := range w.keys {
			if p := b.partitions[slot.PartitionOf(key)]; p != nil {
				visit(p, w.database, key)
			}
		}
		if last {
			w.database++
		}
		return true
	}
	return false
}

// A ledgerWalk does the same for heads and members.
type ledgerWalk struct {
	scan
	// over says that the scan of the database has come to its end. Of the members table, keys are still to be
	// walked then, the last of them from memberCursor on.
	over         bool
	memberCursor uint64
	noted        noted
	err          error
	// readsClears gives each member the clears of its key, in noted.head.
	readsClears bool
}

// noted is a head or a member in the ledger, borrowed.
type noted struct {
	named
	head  ledger.Head
	place ledger.Place
	// Who visits it sets forgotten to have it removed, and kept to say that other sites have it: see unsent.go.
	forgotten, kept bool
}

func (n *noted) dots(yield func(ledger.Dot) bool) {
	if n.member == nil {
		n.head.Dots(yield)
	} else {
		n.place.Dots(yield)
	}
}

func (n *noted) within(v ledger.Vector) bool {
	if n.member == nil {
		return n.head.Within(v)
	}
	return n.place.Within(v)
}

// step visits some, and says whether there are more. visit must not read or change any key, but for those of packs.
func (w *ledgerWalk) step(b *Book, visit func(*partition, *noted)) (more bool) {
	if len(w.keys) == 0 && (w.over || w.database == 0) && !w.nextTable(b) {
		return false
	}
	w.noted.database = (w.database - shard.LedgerFirst) / shard.LedgerTables
	if w.database == tableOf(w.noted.database, headsTable) {
		w.stepHeads(b, visit)
		return true
	}
	if len(w.keys) == 0 {
		w.over = w.next(b, nil)
	}
	for met := 0; met < stepKeys && len(w.keys) > 0; met++ {
		met += w.stepMembers(b, visit)
	}
	return true
}

func (w *ledgerWalk) nextTable(b *Book) bool {
	for number := range b.shard.LedgerDatabases() {
		if number > w.database && (number-shard.LedgerFirst)%shard.LedgerTables <= membersTable {
			w.database, w.cursor, w.over = number, 0, false
			return true
		}
	}
	return false
}

func (w *ledgerWalk) stepHeads(b *Book, visit func(*partition, *noted)) {
	n := &w.noted
	var digits [keyspace.IntTextBytes]byte // a dot may look like a number
	w.over = w.next(b, func(e keyspace.Entry) bool {
		n.key, n.member = e.Key(), nil
		forgotten := w.meet(b.partitionOf(n.key), n.head.Load(e.Text(digits[:0])), visit)
		if n.kept && b.isCache {
			e.SetAccess(0)
		}
		return forgotten
	})
	if db := b.reader.DBAt(w.database); len(w.keys) > 0 {
		for _, key := range w.keys {
			b.open(n.database, key, nil)
			if e := db.Held(key); e.Exists() {
				db.Delete(key, e)
			}
		}
		b.shard.Note(w.database, append([][]byte{wordDel}, w.keys...)...)
	}
	w.keys = w.keys[:0]
}

// stepMembers visits some of the last key, and says how many.
func (w *ledgerWalk) stepMembers(b *Book, visit func(*partition, *noted)) (met int) {
	n := &w.noted
	if n.key = w.keys[len(w.keys)-1]; w.skips(n.key) {
		w.keys, w.memberCursor = w.keys[:len(w.keys)-1], 0
		return 0
	}
	k := b.open(n.database, n.key, b.partitions[slot.PartitionOf(n.key)])
	var forgotten [][]byte
	kept := false
	if n.head.Reset(); w.readsClears && k.partition != nil {
		n.head.Clears = append(n.head.Clears, k.loadHead().Clears...)
	}
	if h, ok := k.members(); ok {
		w.memberCursor = h.Scan(w.memberCursor, stepKeys, func(name, stored object.Element) {
			n.member = k.keepElement(name)
			if met++; w.meet(k.partition, n.place.Load(k.keepElement(stored)), visit) {
				forgotten = append(forgotten, n.member)
			}
			kept = kept || n.kept
		})
	} else {
		w.memberCursor = 0
	}
	if len(forgotten) > 0 {
		k.dropMembers(forgotten...)
		k.unmark() // under LRM the change has set the access word
	}
	if kept && b.isCache {
		k.markUnsent(false)
	}
	if w.memberCursor == 0 {
		w.keys = w.keys[:len(w.keys)-1]
	}
	return met
}

func (w *ledgerWalk) meet(p *partition, err error, visit func(*partition, *noted)) (forgotten bool) {
	if w.err, w.noted.forgotten, w.noted.kept = cmp.Or(w.err, err), false, false; err == nil && p != nil {
		visit(p, &w.noted)
	}
	return w.noted.forgotten
}
