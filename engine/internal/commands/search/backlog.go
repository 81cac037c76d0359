package search

import (
	"errors"
	"math"
	"slices"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/clock"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

const (
	// walkAhead is how many documents a walk puts on the backlog before it waits for them.
	walkAhead = 128
	// One fetch loads at most fetchDocumentsMax values, and no more once they have fetchBytesMax.
	fetchDocumentsMax = 128
	fetchBytesMax     = 1 << 20
	// retryNanos is after how long a value that could not be read is tried again.
	retryNanos = 1e9

	// everything is a ticket that no document reaches.
	everything = math.MaxUint64
	// noFields is backlog.builtFields of a part that lacks whole documents.
	noFields = -1
)

// backlog is how far a part is from having all keys as they are.
type backlog struct {
	walk walk
	// isRestored reports whether the walk comes from a follower's copy, and not from a client's command.
	isRestored bool
	// builtFields is how many of the first fields all documents have while the walk is under way.
	builtFields int
	// writtenTicket is the last ticket that a write needs. Later ones are the walk's.
	writtenTicket uint64
	pacing        pacing
	reserve       reserve
	// isStarved reports whether the oldest document of the backlog waits for memory, and awaitsRoom whether for eviction.
	isStarved, awaitsRoom bool
	isFetching            bool
	// unreadable is the key of a value that the last fetch could not read, and retryAt the monotonic time of the next try.
	unreadable []byte
	retryAt    int64
}

// A walk goes through the keys that a database had before the part was begun.
type walk struct {
	isUnderWay bool
	cursor     uint64
	// ticket is that of the last document that the walk has waited or is waiting for, and ahead how many it has added since.
	ticket uint64
	ahead  int
	// seen of about so many keys.
	seen, keys int
	// failed has short keys that could not be indexed since the walk began, up to failedKeysMax. The walk would count them again.
	failed map[string]bool
}

const failedKeysMax, failedKeyBytesMax = 1024, 256

func (w *walk) noteFailure(key []byte) {
	if !w.isUnderWay || len(key) == 0 || len(key) > failedKeyBytesMax || len(w.failed) == failedKeysMax {
		return
	} else if w.failed == nil {
		w.failed = map[string]bool{}
	}
	w.failed[string(key)] = true
}

var (
	errSliceOver  = errors.New("the slice is over")
	errFetching   = errors.New("a value is being read from the storage backend")
	errMakingRoom = errors.New("eviction or demotion has to catch up")
)

// isBuilding reports whether the part lacks keys that are older than itself.
func (p *part) isBuilding() bool { return p.walk.isUnderWay || !p.HasReached(p.walk.ticket) }

// awaitsWalk reports whether the part is empty, and its walk will come to every key.
func (p *part) awaitsWalk() bool {
	return p.walk.isUnderWay && p.walk.seen == 0 && p.walk.cursor == 0 && p.Ticket() == 0 && p.Len() == 0
}

// hasWork reports whether advance could go on at once.
func (p *part) hasWork() bool {
	return (p.isBuilding() || !p.HasReached(everything)) && !p.isStarved && !p.awaitsRoom && !p.isFetching && clock.Monotonic() >= p.retryAt
}

// A goal is what a caller needs of a part: the backlog up to a ticket, and so many of the first fields of all documents.
type goal struct {
	ticket uint64
	fields int
}

// lacks reports whether the walk has to end before all documents have so many fields.
func (p *part) lacks(fields int) bool { return fields > p.builtFields && p.isBuilding() }

// advance works towards a goal. It returns nil once that is reached, errSliceOver at a reading of the monotonic clock, errFetching,
// errMakingRoom, or the reply for a query that needs the backlog. With mayBlock it reads stubs under the turn.
func (x *indexer) advance(p *part, g goal, end int64, mayBlock bool) (err error) {
	defer x.charge(p)
	for steps := 0; err == nil; steps++ {
		switch {
		case !p.lacks(g.fields) && p.HasReached(g.ticket):
			return nil
		case steps > 0 && clock.Monotonic() > end:
			return errSliceOver
		case x.updating != nil && x.updating.HasUpdate():
			x.resume(x.updating, 256)
		case p.lacks(g.fields) && p.HasReached(p.walk.ticket) && (!p.pacing.isLong || p.BacklogLen() == 0):
			x.walk(p)
		default:
			err = x.beginNext(p, mayBlock)
		}
	}
	return err
}

func (x *indexer) resume(p *part, steps int) {
	p.noteFailure(nil, p.Resume(steps))
	x.charge(p)
}

// walk takes one step of the walk.
func (x *indexer) walk(p *part) {
	w := &p.walk
	if w.ahead == 0 {
		p.estimate()
	}
	for range 4 {
		w.cursor, w.keys = x.shard.ScanStored(p.index.database, w.cursor, func(e keyspace.Entry) {
			if w.seen++; p.index.isDocument(e) && p.Covers(e.Key()) && !w.failed[string(e.Key())] {
				p.Enqueue(p.Admit(e.Key()), 1) // no writer is to wait for a walk
				w.ahead++
			}
		})
		if w.isUnderWay = w.cursor != 0; !w.isUnderWay {
			w.failed = nil
		}
		if !w.isUnderWay || w.ahead >= walkAhead || p.needsEstimate() {
			w.ticket, w.ahead = p.Ticket(), 0
			return
		}
	}
}

// beginNext takes up the oldest document of the backlog.
func (x *indexer) beginNext(p *part, mayBlock bool) error {
	var key []byte
	for document := range p.Backlog {
		key = p.Key(document)
		break
	}
	if x.updating = p; x.sliced == nil {
		x.sliced = new(inverted.Update)
	}
	e, u := x.shard.Stored(p.index.database, key), x.sliced
	if p.isStarved, p.awaitsRoom = false, false; !p.index.isDocument(e) {
		u.Reset(p.Index)
		p.BeginNext(u, true)
		return nil
	}
	hasRoom, makesRoom := x.roomFor(p)
	p.isStarved = !hasRoom && !makesRoom
	if p.awaitsRoom = !hasRoom && makesRoom && !mayBlock; p.awaitsRoom { // a unit cannot wait for the keepers
		return errMakingRoom
	} else if p.isStarved {
		return errIndexMemory
	}
	if shard.OnDisk(e) && !mayBlock {
		return x.fetch(p, key)
	}
	e, err := x.inMemory(p, e)
	if err != nil {
		return err
	}
	wrong := x.read(p, e, u, documentBytesMax)
	if p.isStarved = !affords(u); p.isStarved {
		return errIndexMemory
	}
	p.noteFailure(key, wrong)
	p.BeginNext(u, wrong != nil)
	return nil
}

func (x *indexer) roomFor(p *part) (hasRoom, makesRoom bool) {
	switch {
	case p.isBuilding() && p.isOfStart():
		return x.shard.RoomForIndexesOfStart()
	case p.isBuilding() && !p.isRestored:
		return x.shard.RoomForIndexes(p.index.database)
	}
	return x.shard.RoomForAcceptedDocuments(p.index.database)
}

// inMemory loads a stub while the shard waits.
func (x *indexer) inMemory(p *part, e keyspace.Entry) (keyspace.Entry, error) {
	if !shard.OnDisk(e) {
		return e, nil
	}
	x.loadedBytes += shard.WholeBytes(e)
	v, err := x.shard.OpenStored(p.index.database, e)
	if err != nil {
		return e, err
	}
	return v.Entry(), nil
}

// fetch has the first values of the backlog loaded, and indexed while they are in memory. first is the key of the first.
func (x *indexer) fetch(p *part, first []byte) error {
	switch {
	case p.isFetching:
		return errFetching
	case clock.Monotonic() < p.retryAt && string(first) == string(p.unreadable):
		return schema.Errorf("IOERR the value of %.64q cannot be read from the storage backend, so the index is incomplete", first)
	}
	var b batch
	for document := range p.Backlog {
		if !b.add(x.shard, p.index.database, p.Key(document)) {
			break
		}
	}
	p.isFetching = true
	ticket, isFirstSlice := p.Ticket(), true
	x.shard.FetchInBackground(b.needs, func() (more bool) {
		if p.isClosed {
			return false
		}
		if key := b.needs[0].Key; isFirstSlice {
			if e := x.shard.Stored(p.index.database, key); e.Exists() && shard.OnDisk(e) {
				p.unreadable, p.retryAt = key, clock.Monotonic()+retryNanos
			}
		}
		isFirstSlice = false
		more = x.advance(p, goal{ticket, noFields}, clock.Monotonic()+sliceNanos, false) == errSliceOver && p.needsAnyOf(&b)
		if p.isFetching = more; !more {
			x.shard.CallIndexer()
		}
		return more
	})
	return errFetching
}

// needsAnyOf reports whether a document of a batch is still on the backlog.
func (p *part) needsAnyOf(b *batch) bool {
	document, found := p.Find(b.needs[len(b.needs)-1].Key)
	return found && p.IsPending(document)
}

// A batch is the stubs among some keys of one shard, for one fetch.
type batch struct {
	needs       []shard.Need
	keys, bytes int
}

// add reports whether the batch takes further keys.
func (b *batch) add(s *shard.Shard, database int, key []byte) bool {
	if e := s.Stored(database, key); e.Exists() && shard.OnDisk(e) {
		b.needs, b.bytes = append(b.needs, shard.Need{Database: database, Key: slices.Clone(key), Hash: shard.Hash(key)}), b.bytes+shard.WholeBytes(e)
	}
	b.keys++
	return b.keys < fetchDocumentsMax && b.bytes < fetchBytesMax
}

// updateNow brings one document in line with its key, whatever that takes. It is for a query that is about to show the document.
func (x *indexer) updateNow(p *part, document uint32) error {
	defer x.charge(p)
	key := slices.Clone(p.Key(document))
	if p.IsUpdating(document) {
		x.resume(p, math.MaxInt)
	}
	document, found := p.Find(key)
	if !found {
		return nil
	}
	e := x.shard.Stored(p.index.database, key)
	if !p.index.isDocument(e) {
		x.update.Reset(p.Index)
		return p.Apply(&x.update, document, true)
	}
	e, err := x.inMemory(p, e)
	if err != nil {
		return err
	}
	wrong := x.read(p, e, &x.update, documentBytesMax)
	if !affords(&x.update) || p.Apply(&x.update, document, wrong != nil) != nil {
		return errIndexMemory
	}
	return nil
}
