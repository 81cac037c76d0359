package crdt

import (
	"encoding/binary"
	"math"
)

// A StreamID orders the entries of a Stream.
type StreamID struct{ Millis, Sequence uint64 }

const streamIDBytes = 16

// key compares as the ID does.
func (id StreamID) key() string {
	return string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, id.Millis), id.Sequence))
}

// streamIDOf takes "" for the ID before all others.
func streamIDOf(key string) StreamID {
	if key == "" {
		return StreamID{}
	}
	return StreamID{binary.BigEndian.Uint64([]byte(key)), binary.BigEndian.Uint64([]byte(key[8:]))}
}

// A Stream has entries in the order of their IDs, and groups that read them. An entry survives a removal that has not
// seen it, and may arrive behind entries with greater IDs. A group does not survive any removal, of itself or of
// the stream, that it has not seen.
type Stream struct {
	entries Map[Register]
	last    siblings // the greatest IDs that sites had given out; there as long as the stream is
	groups  Map[group]
	clears  clears // of the groups
}

// idsPerSequence is how many sequence numbers lie between two of one site: the lowest byte is the site.
const idsPerSequence = 256

// NextID is the first ID of a site that is not before a time and lies behind LastID. False says that there is none,
// as for each site above 255.
func (s Stream) NextID(site Site, millis uint64) (id StreamID, ok bool) {
	if site >= idsPerSequence {
		return id, false
	}
	last := s.LastID()
	if millis > last.Millis {
		return StreamID{millis, uint64(site)}, true
	}
	id = StreamID{last.Millis, last.Sequence - last.Sequence%idsPerSequence + uint64(site)}
	switch {
	case id.Sequence > last.Sequence:
	case id.Sequence <= math.MaxUint64-idsPerSequence:
		id.Sequence += idsPerSequence
	default:
		return StreamID{last.Millis + 1, uint64(site)}, last.Millis < math.MaxUint64
	}
	return id, true
}

// LastID is the greatest that an entry has had.
func (s Stream) LastID() StreamID {
	key, _ := s.last.winner(greatest)
	return streamIDOf(key)
}

// Create is the change that makes a stream exist without an entry.
func (s Stream) Create(e Event) Stream { return Stream{last: written(e.Dot, 0, s.LastID().key())} }

// Add is the change that adds an entry. Only IDs from NextID are sure to differ from those of other sites; of two
// entries with one ID the latest stays.
func (s Stream) Add(e Event, id StreamID, entry string) Stream {
	return Stream{entries: Entry(id.key(), Register{}.Set(e, entry)), last: written(e.Dot, 0, max(id.key(), s.LastID().key()))}
}

// Remove is the change that removes entries.
func (s Stream) Remove(_ Event, ids ...StreamID) (change Stream) {
	for _, id := range ids {
		change.entries = change.entries.With(id.key(), Register{removed})
	}
	return change
}

// Len is how many there are.
func (s Stream) Len() int { return s.entries.Len() }

// Entries yields them in their order.
func (s Stream) Entries(yield func(StreamID, string) bool) {
	s.entries.All(func(key string, r Register) bool {
		entry, _ := r.Get()
		return yield(streamIDOf(key), entry)
	})
}

// Advance is the change by which a group of a stream that exists is done with all entries up to an ID. It makes the
// group if there is none. The greatest ID wins.
func (Stream) Advance(_ Event, name string, done StreamID) Stream {
	return Stream{groups: Entry(name, group{done: done.key()})}
}

// RemoveGroup is the change that removes one.
func (s Stream) RemoveGroup(e Event, name string) Stream {
	return Stream{groups: s.groups.Remove(e, name)}
}

// Groups yields their names in order, and how far each is done.
func (s Stream) Groups(yield func(name string, done StreamID) bool) {
	s.groups.All(func(name string, g group) bool { return yield(name, streamIDOf(g.done)) })
}

// Merge implements Value.
func (s Stream) Merge(other Stream, m Meeting) Stream {
	clears := mergeClears(s.clears, other.clears, m, &s.groups, &other.groups)
	return Stream{s.entries.Merge(other.entries, m), s.last.merge(other.last, m, greatest), s.groups.Merge(other.groups, m), clears}
}

// Settle implements Value.
func (s Stream) Settle(h Horizon) Stream {
	return Stream{s.entries.Settle(h), s.last.settle(h, greatest), s.groups.Settle(h), s.clears.settle(h)}
}

// Clear implements Value.
func (s Stream) Clear(e Event) Stream {
	return Stream{entries: s.entries.Clear(e), last: removed, clears: s.clears.with(e, s.Exists())}
}

// Exists implements Value.
func (s Stream) Exists() bool { return s.last.exist() }

// IsZero implements Value.
func (s Stream) IsZero() bool {
	return !s.Exists() && s.entries.IsZero() && s.groups.IsZero() && len(s.clears) == 0
}

// Encode implements Value.
func (s Stream) Encode(e *Encoder) {
	s.entries.Encode(e)
	s.last.encode(e)
	s.groups.Encode(e)
	e.Vector(Vector(s.clears))
}

// Decode implements Value.
func (s Stream) Decode(d *Decoder) Stream {
	isID := func(key string) bool { return len(key) == streamIDBytes }
	readID := func(d *Decoder) string {
		key := d.Text()
		d.Require(isID(key))
		return key
	}
	return Stream{decodeMap[Register](d, readID), decodeSiblings(d, isID), s.groups.Decode(d), clears(d.Vector())}
}

// A group is the Value that sites share of the readers of a stream.
type group struct {
	done   string // the key of an ID; "" if there is no group
	clears clears
}

func (g group) Merge(other group, m Meeting) group {
	clears := mergeClears(g.clears, other.clears, m, &g.done, &other.done)
	return group{max(g.done, other.done), clears}
}

func (g group) Settle(h Horizon) group { return group{g.done, g.clears.settle(h)} }
func (g group) Clear(e Event) group    { return group{clears: g.clears.with(e, g.Exists())} }
func (g group) Exists() bool           { return g.done != "" }
func (g group) IsZero() bool           { return !g.Exists() && len(g.clears) == 0 }

func (g group) Encode(e *Encoder) {
	e.Text(g.done)
	e.Vector(Vector(g.clears))
}

func (group) Decode(d *Decoder) group {
	g := group{d.Text(), clears(d.Vector())}
	d.Require(!g.Exists() || len(g.done) == streamIDBytes)
	return g
}
