package search

import (
	"slices"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/clock"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

const (
	// sliceNanos is how long indexing or a query holds a turn at a time.
	sliceNanos = 200_000
	// A document is indexed at the end of its unit if it has at most so many words, tags and numbers, and bytes.
	immediateStepsMax = 512
	immediateBytesMax = 64 << 10
	// immediateRecordBytesMax is the same bound for the record that has to go.
	immediateRecordBytesMax = 4 << 10
)

// An indexer is the shard.Indexer: one shard's part of each index. Owned by the shard's turn, but for server and shard.
type indexer struct {
	server *server
	shard  *shard.Shard
	// catalog is the one that parts follow, in its order.
	catalog *catalog
	parts   []*part
	// byDatabase has slices of parts.
	byDatabase [][]*part
	// retiring are parts that were replaced, and whose vectors are still to be removed.
	retiring []*part
	// nextPart is where Work goes on.
	nextPart int
	// wordBytes is what the shard counts for synonyms and dictionaries, by database. Immutable.
	wordBytes map[int]int64

	reader reader
	update inverted.Update
	// One document of all backlogs is indexed at a time, so that no more than that one passes a limit on memory. updating is its
	// part, or nil, and sliced its memory.
	updating *part
	sliced   *inverted.Update
	// loadedBytes counts the values that indexing has read from the backend while the shard waited.
	loadedBytes int
	// unitEnd is when the unit's time for indexing is over; 0 until the unit has indexed something.
	unitEnd int64
}

// A part is an index on one shard. Owned by the shard's turn.
type part struct {
	*inverted.Part
	index   *index
	sources sources
	backlog
	// chargedBytes is what the shard counts for the part, emptyBytes included.
	chargedBytes, emptyBytes int64
	// isClosed tells a query that has paused to begin again.
	isClosed bool
	// isProvisional marks a part that was begun inside a script. It may have keys of which an undo tells nobody.
	isProvisional bool
	// hasSkippedKeys marks a part that was begun with SKIPINITIALSCAN.
	hasSkippedKeys bool

	failures                   int64
	lastFailure, lastFailedKey string
}

func indexerOf(s *shard.Shard) *indexer { return s.Indexer().(*indexer) }

// Catalog is for indexes.Of.
func (x *indexer) Catalog() indexes.Catalog { return x.server }

// follow gives the shard a part of each index of the newest catalog, and no other.
func (x *indexer) follow(inScript bool) {
	newest := x.server.catalog.Load()
	if newest == x.catalog {
		return
	}
	x.chargeWords(newest)
	old := map[*index]*part{}
	for _, p := range x.parts {
		if heir := newest.heirOf(p.index); heir != nil && !p.isProvisional {
			old[heir] = p
		} else {
			x.retire(p)
		}
	}
	x.catalog, x.parts, x.byDatabase = newest, make([]*part, 0, len(newest.indexes)), nil
	for _, index := range newest.indexes {
		p := old[index]
		switch {
		case p != nil && p.index == index:
		case !index.hold(): // a still newer catalog lacks the index
			if p != nil {
				x.retire(p)
			}
			continue
		default:
			if p == nil {
				p = x.newPart(index)
			} else {
				p = x.extend(p, index)
			}
			if inScript {
				p.isProvisional, x.catalog = true, nil
			}
		}
		x.parts = append(x.parts, p)
		x.byDatabase = append(x.byDatabase, make([][]*part, index.database+1-len(x.byDatabase))...)
		x.byDatabase[index.database] = x.parts[len(x.parts)-len(x.byDatabase[index.database])-1:]
	}
	x.shard.ObserveForIndexer(len(x.parts) > 0)
}

// newPart takes over a hold on the index.
func (x *indexer) newPart(index *index) *part {
	return x.begin(&part{Part: inverted.NewPart(index.Layout, x.shard.Index), index: index, backlog: backlog{builtFields: noFields}})
}

// extend gives the documents of a part to the index that has more fields, and takes over a hold on that index. Queries on the old
// fields need not wait for the new walk, unless that may also find further documents.
func (x *indexer) extend(old *part, index *index) *part {
	p := &part{Part: old.Part, index: index, chargedBytes: old.chargedBytes}
	p.builtFields, p.writtenTicket, p.pacing = old.builtFields, old.writtenTicket, old.pacing
	if !old.isBuilding() {
		p.builtFields = len(old.Fields)
	} else if old.isOfStart() { // the new walk has to finish the old one's work
		p.reserve.finalBytes = unknownBytes
	}
	isNew := func(name string) bool { return index.Field(name) >= len(old.index.Fields) }
	if old.hasSkippedKeys || index.filter != nil && slices.ContainsFunc(index.filter.Properties, isNew) {
		p.builtFields = noFields
	}
	if old.isClosed = true; x.updating == old {
		x.updating = p
	}
	x.reviewReserve(old)
	p.Adopt(index.Layout)
	old.index.release()
	return x.begin(p)
}

// begin starts the walk of a part.
func (x *indexer) begin(p *part) *part {
	p.sources, _ = newSources(p.Index, p.index.filter) // newIndex has checked them
	if p.isRestored = x.shard.Follows(); x.isLoading() {
		p.reserve.finalBytes = unknownBytes
	}
	p.walk.isUnderWay, p.emptyBytes = true, p.index.emptyBytes(x.shard.Index)
	x.charge(p)
	x.shard.CallIndexer()
	return p
}

// isLoading reports whether the server loads its data, or a node its copy of the shard. Indexing pauses meanwhile, since later records may undo any of it, and no
// query runs.
func (x *indexer) isLoading() bool {
	_, isLoading := x.server.engine.Loading()
	return isLoading || x.shard.IsLoadingCopy()
}

// retire ends a part. If its index goes on, the part's vectors leave the vector indexes first, in slices.
func (x *indexer) retire(p *part) {
	if p.isClosed = true; x.updating == p {
		x.updating, x.sliced = nil, nil // the part keeps its update
	}
	x.reviewReserve(p)
	if x.noteBacklog(p, false); p.chargedBytes != 0 {
		x.shard.AddIndexBytes(p.index.database, -p.chargedBytes)
	}
	x.retiring = append(x.retiring, p)
	x.shard.CallIndexer()
}

func (p *part) close() {
	p.Part.Close()
	p.index.release()
}

func (x *indexer) in(database int) []*part {
	if database >= len(x.byDatabase) {
		return nil
	}
	return x.byDatabase[database]
}

// partOf returns nil if the index was dropped.
func (x *indexer) partOf(index *index) *part {
	parts := x.in(index.database)
	if at := slices.IndexFunc(parts, func(p *part) bool { return p.index == index }); at >= 0 {
		return parts[at]
	}
	return nil
}

// charge tells the shard and the gauges how the size of a part and of its backlog have changed.
func (x *indexer) charge(p *part) {
	x.reviewBacklog(p)
	x.reviewReserve(p)
	p.index.gauges[x.shard.Index].publish(p)
	if bytes := p.emptyBytes + p.Bytes(); bytes != p.chargedBytes {
		x.shard.AddIndexBytes(p.index.database, bytes-p.chargedBytes)
		p.chargedBytes = bytes
	}
}

// Covers implements shard.Indexer.
func (x *indexer) Covers(database int, key []byte) bool {
	for _, p := range x.in(database) {
		if p.Covers(key) {
			return true
		}
	}
	return false
}

// Refresh implements shard.Indexer.
func (x *indexer) Refresh(database int, key []byte, isEvicted bool) {
	var e keyspace.Entry
	for _, p := range x.in(database) {
		if !p.Covers(key) || p.awaitsWalk() && x.isLoading() {
			continue
		}
		if !e.Exists() {
			e = x.shard.Stored(database, key)
		}
		if p.index.isDocument(e) {
			x.refresh(p, p.Admit(key), e)
		} else if document, found := p.Find(key); found {
			x.remove(p, document, isEvicted || p.isStarved)
		} else {
			continue
		}
		x.charge(p)
	}
}

// hasTime reports whether the unit may index one more document.
func (x *indexer) hasTime() bool {
	now := clock.Monotonic()
	if x.unitEnd == 0 {
		x.unitEnd = now + sliceNanos
	}
	return now < x.unitEnd
}

func (x *indexer) refresh(p *part, document uint32, e keyspace.Entry) {
	if !shard.OnDisk(e) && !p.IsPending(document) && p.RecordBytes(document) <= immediateRecordBytesMax && x.hasTime() {
		u := &x.update
		wrong := x.read(p, e, u, immediateBytesMax)
		if wrong != errTooLong && u.Work(p.Index) <= immediateStepsMax && affords(u) {
			p.noteFailure(e.Key(), wrong)
			p.noteFailure(e.Key(), p.Apply(u, document, wrong != nil))
			return
		}
	}
	x.enqueue(p, document, e)
}

// affords reports whether the system has memory for all that a document may add to an index.
func affords(u *inverted.Update) bool { return shard.AffordsBytes(32 * u.Bytes()) }

func (x *indexer) remove(p *part, document uint32, isUrgent bool) {
	if p.IsUpdating(document) || p.RecordBytes(document) > immediateRecordBytesMax || !isUrgent && !x.hasTime() {
		x.enqueue(p, document, keyspace.Entry{})
		return
	}
	x.update.Reset(p.Index)
	_ = p.Apply(&x.update, document, true) // only adding fails
}

// enqueue counts the work of a document in bytes of text. Each byte of the old record may be a word that has to go.
func (x *indexer) enqueue(p *part, document uint32, e keyspace.Entry) {
	work := documentWork + p.RecordBytes(document)
	if e.Exists() && !p.IsQueued(document) { // ValueBytes walks a large JSON document
		work += shard.WholeBytes(e)
	}
	p.Enqueue(document, work)
	p.writtenTicket = p.Ticket()
	x.shard.CallIndexer()
}

// read fills an update with the document of an entry that is in memory. The error says why the document stays out of the index.
func (x *indexer) read(p *part, e keyspace.Entry, u *inverted.Update, bytesMax int) error {
	u.Reset(p.Index)
	if err := x.reader.open(x.shard, p.index, e, x.shard.Set().Now()); err != nil {
		return err
	}
	defer x.reader.close()
	return x.reader.extract(p.index, &p.sources, e.Key(), &u.Document, bytesMax)
}

// noteFailure keeps for FT.INFO why a document stays out of the index. wrong may be nil.
func (p *part) noteFailure(key []byte, wrong error) {
	if wrong != nil && wrong != errFiltered {
		p.failures, p.lastFailure, p.lastFailedKey = p.failures+1, wrong.Error(), string(key[:min(len(key), failedKeyBytesMax)])
		p.walk.noteFailure(key)
	}
}

// Rebuild implements shard.Indexer.
func (x *indexer) Rebuild(database int) {
	parts := x.in(database)
	for i, old := range parts {
		old.index.hold() // the old part holds it, so it is not closed
		x.retire(old)
		parts[i] = x.newPart(old.index)
		parts[i].isProvisional = old.isProvisional
	}
}

// EndUnit implements shard.Indexer.
func (x *indexer) EndUnit() { x.unitEnd = 0 }

// Work implements shard.Indexer.
func (x *indexer) Work(end int64) (more bool) {
	x.follow(false)
	for _, p := range x.parts {
		x.reviewReserve(p) // the load of a copy may have ended
	}
	for len(x.retiring) > 0 {
		last := len(x.retiring) - 1
		if p := x.retiring[last]; x.server.catalog.Load().heirOf(p.index) == nil || !p.Retire() {
			go p.close() // giving much memory back takes long
			x.retiring = slices.Delete(x.retiring, last, last+1)
		}
		if clock.Monotonic() > end {
			return true
		}
	}
	if x.isLoading() {
		return false
	}
	for range x.parts {
		x.nextPart = (x.nextPart + 1) % len(x.parts)
		p := x.parts[x.nextPart]
		if x.advance(p, goal{everything, len(p.Fields)}, end, false) == errSliceOver {
			return true
		}
		for more = true; more && clock.Monotonic() <= end; {
			more = p.Compact()
		}
		if x.charge(p); more {
			return p.Compact() || slices.ContainsFunc(x.parts, (*part).hasWork)
		}
	}
	return false
}

// Close implements shard.Indexer. The first shard also ends the catalog.
func (x *indexer) Close() {
	if x.shard.Index == 0 {
		x.server.graphs.Swap(nil).end()
		x.server.Remove(func(indexes.Definition) bool { return true })
	}
	for _, p := range slices.Concat(x.parts, x.retiring) {
		x.noteBacklog(p, false)
		p.close()
	}
	x.parts, x.byDatabase, x.retiring = nil, nil, nil
}
