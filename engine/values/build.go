package values

import (
	"bytes"

	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A Builder makes a key of a value that is shown to it, as an rdb.Visitor, in the selected
// database of its call. The key gets it at the end; until then an old value stays, and there is
// a way back. It may be used again for the next key.
type Builder struct {
	Call     *shard.Call
	Key      []byte
	Deadline int64
	// OldStream says that the groups of a stream do not know how many entries they have
	// read, as in rdb.TypeStream.
	OldStream bool
	// Recounted are the groups of a stream that came with a wrong count of entries read, as they are now.
	Recounted []rdb.StreamGroup

	// built says that there is something to put into the key. There is not if all fields
	// of a hash have expired.
	built bool
	kind  object.Type
	home  object.Loose

	list  object.ListView
	set   object.SetView
	zset  object.ZSetBuilder
	hash  object.HashView
	batch object.Batch // of the members of a large set or hash

	stream    object.StreamView
	group     object.StreamGroup
	consumers []uint32 // the numbers of those of the group
}

// Build reads a value of the given type. After an error, the key is as it was.
func (b *Builder) Build(r *rdb.Reader, t rdb.Type) error {
	b.Begin(t)
	if err := r.Value(t, b); err != nil {
		b.Abandon()
		return err
	}
	return b.End()
}

// Begin prepares for a value of the given type.
func (b *Builder) Begin(t rdb.Type) {
	b.built, b.kind, b.OldStream, b.Recounted = false, object.None, t == rdb.TypeStream, nil
}

// End gives the key what was shown, unless there is something in it twice.
func (b *Builder) End() error {
	twice := false
	if b.batch.Begun() {
		twice = b.batch.End()
	}
	if b.zset.Len() > 0 {
		limits := b.Call.Limits()
		b.begin(object.ZSet, b.zset.Root)
		b.zset.Fill(&b.home, limits)
		twice = b.zset.Twice()
	}
	if twice {
		b.Abandon()
		return rdb.ErrDuplicate
	}
	if b.kind != object.None {
		b.Call.DB.Settle(b.Key, b.kind, &b.home, b.Deadline)
	}
	b.forget()
	return nil
}

// Abandon forgets what was shown. The key stays as it was.
func (b *Builder) Abandon() {
	if b.kind != object.None {
		b.Call.DB.Discard(b.Key, b.kind, &b.home)
	}
	b.built = false
	b.forget()
}

func (b *Builder) forget() {
	b.kind, b.zset, b.batch = object.None, object.ZSetBuilder{}, object.Batch{}
}

// Built says that the key is there.
func (b *Builder) Built() bool { return b.built }

// begin begins a collection, with the root that is made for the limits in force.
func (b *Builder) begin(t object.Type, root func(*object.Limits) (object.Encoding, []byte)) {
	b.built, b.kind = true, t
	encoding, bytes := root(b.Call.Limits())
	b.Call.DB.Loosen(b.Key, &b.home, encoding, bytes)
}

func (b *Builder) String(text []byte) error {
	b.built = true
	b.Call.DB.Set(b.Key, text, b.Deadline)
	return nil
}

func (b *Builder) openList() *object.ListView {
	if !b.built {
		b.begin(object.List, object.EmptyList)
		b.list = object.ListOf(&b.home, b.Call.Limits())
	}
	return &b.list
}

func (b *Builder) ListElement(text []byte) error {
	b.openList().PushBack(object.ElementOf(text))
	return nil
}

// ListEntries implements rdb.EntryTaker.
func (b *Builder) ListEntries(run []byte) (count, size int) {
	if !b.built {
		return 0, 0
	}
	return b.list.AppendEntries(run)
}

// SetMember leaves out a member that has expired on its way here.
func (b *Builder) SetMember(member []byte, deadline int64) error {
	switch {
	case deadline != 0 && deadline <= b.Call.Now:
		return nil
	case b.batch.Begun():
		b.batch.Add(member, nil, deadline)
		return nil
	case !b.built:
		b.begin(object.Set, func(l *object.Limits) (object.Encoding, []byte) {
			return object.EmptySet(l, object.ElementOf(member))
		})
		b.set = object.SetOf(&b.home, b.Call.Limits(), b.Call.Now)
	}
	added := false
	if deadline == 0 {
		added = b.set.Add(member)
	} else {
		added = b.set.AddUntil(member, deadline)
	}
	return b.added(added)
}

// added is said of a member or a field that was put into a collection, which is a duplicate if
// it was there. When there are many, the next ones are collected.
func (b *Builder) added(fresh bool) error {
	if !fresh {
		return rdb.ErrDuplicate
	}
	b.batch.Begin(&b.home, b.kind)
	return nil
}

func (b *Builder) ZSetMember(member []byte, score float64) error {
	b.zset.Add(object.ElementOf(member), score)
	return nil
}

// HashField leaves out a field that has expired on its way here.
func (b *Builder) HashField(field, value []byte, deadline int64) error {
	switch {
	case deadline != 0 && deadline <= b.Call.Now:
		return nil
	case b.batch.Begun():
		b.batch.Add(field, value, deadline)
		return nil
	case !b.built:
		b.begin(object.Hash, object.EmptyHash)
		b.hash = object.HashOf(&b.home, b.Call.Limits(), b.Call.Now)
	}
	return b.added(b.hash.Set(field, value, deadline))
}

// openStream makes the key a stream, if it is not yet.
func (b *Builder) openStream() *object.StreamView {
	if !b.built {
		b.begin(object.Stream, func(*object.Limits) (object.Encoding, []byte) { return object.StreamTree, object.EmptyStream })
		b.stream = object.StreamOf(&b.home, b.Call.Limits())
	}
	return &b.stream
}

func (b *Builder) StreamEntry(id rdb.StreamID, fields [][]byte) error {
	b.openStream().Append(object.StreamID(id), fields)
	return nil
}

func (b *Builder) StreamState(s rdb.StreamState) error {
	b.openStream().SetMeta(object.StreamID(s.Last), object.StreamID(s.MaxDeleted), s.Added)
	return nil
}

func (b *Builder) StreamGroup(g rdb.StreamGroup) error {
	last, read := object.StreamID(g.Last), g.Read
	if b.OldStream {
		read = b.stream.ReadUpTo(last)
	}
	if _, there := b.stream.Group(g.Name); there {
		return rdb.ErrDuplicate
	}
	b.group = b.stream.AddGroup(g.Name, last, read)
	if !b.Call.Exact() && b.group.Recount() {
		b.Recounted = append(b.Recounted, rdb.StreamGroup{Name: bytes.Clone(g.Name), Last: g.Last, Read: b.group.Read()})
	}
	b.consumers = b.consumers[:0]
	return nil
}

func (b *Builder) StreamConsumer(s rdb.StreamConsumer) error {
	if _, there := b.group.Consumer(s.Name); there {
		return rdb.ErrDuplicate
	}
	b.consumers = append(b.consumers, b.group.AddConsumer(s.Name, s.Seen, s.Active).Number())
	return nil
}

func (b *Builder) StreamPending(p rdb.StreamPending) error {
	b.group.AddPending(&object.StreamPending{
		ID: object.StreamID(p.ID), Consumer: b.consumers[p.Consumer], Time: p.Delivered, Count: p.Count,
	})
	return nil
}
