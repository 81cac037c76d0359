package values

import (
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A Builder makes a key of a value that is shown to it, in the selected database of its call. The key gets it at the
// end; until then an old value stays, and there is a way back. It may be used again for the next key.
//
// Deprecated: its methods are for the six types of Redis 7 only. Send RESTORE instead.
type Builder struct {
	Call     *shard.Call
	Key      []byte
	Deadline int64
	// OldStream says that the groups of a stream do not know how many entries they have
	// read, as in rdb.TypeStream.
	OldStream bool
	// Recounted are the groups of a stream that came with a wrong count of entries read, as they are now.
	Recounted []rdb.StreamGroup

	inner  *datatype.Builder
	loader rdb.Visitor // nil until a part of the value is shown
	built  bool        // of the last value that has ended
}

// prepared returns the inner builder, set to the call and the key.
func (b *Builder) prepared() *datatype.Builder {
	if b.inner == nil {
		b.inner = new(datatype.Builder)
	}
	b.inner.Call, b.inner.Key, b.inner.Deadline = b.Call, b.Key, b.Deadline
	return b.inner
}

// as returns the loader of the current value, which its first part makes one of a type.
func (b *Builder) as(t object.Type, form rdb.Type) rdb.Visitor {
	if b.loader == nil {
		b.loader = b.prepared().Begin(datatype.Of(t), form)
	}
	return b.loader
}

func (b *Builder) asStream() rdb.Visitor {
	if b.OldStream {
		return b.as(object.Stream, rdb.TypeStream)
	}
	return b.as(object.Stream, rdb.TypeStream3)
}

// Build reads a value of the given type. After an error, the key is as it was.
func (b *Builder) Build(r *rdb.Reader, t rdb.Type) error {
	b.Begin(t)
	err := b.prepared().Build(r, t)
	b.built, b.Recounted = b.inner.Built(), b.inner.Recounted
	return err
}

// Begin prepares for a value of the given type.
func (b *Builder) Begin(t rdb.Type) {
	b.Abandon()
	b.OldStream, b.Recounted = t == rdb.TypeStream, nil
}

// End gives the key what was shown, unless there is something in it twice.
func (b *Builder) End() (err error) {
	if b.loader != nil {
		err = b.prepared().End()
		b.loader, b.built = nil, b.inner.Built()
	}
	return err
}

// Abandon forgets what was shown. The key stays as it was.
func (b *Builder) Abandon() {
	if b.loader != nil {
		b.inner.Abandon()
	}
	b.loader, b.built = nil, false
}

// Built says that the key is there.
func (b *Builder) Built() bool { return b.built || b.loader != nil && b.inner.Built() }

func (b *Builder) String(text []byte) error { return b.as(object.String, rdb.TypeString).String(text) }

func (b *Builder) ListElement(text []byte) error {
	return b.as(object.List, rdb.TypeList).ListElement(text)
}

// ListEntries implements rdb.EntryTaker.
func (b *Builder) ListEntries(run []byte) (count, size int) {
	if taker, ok := b.loader.(rdb.EntryTaker); ok {
		return taker.ListEntries(run)
	}
	return 0, 0
}

// SetMember leaves out a member that has expired on its way here.
func (b *Builder) SetMember(member []byte, deadline int64) error {
	return b.as(object.Set, rdb.TypeSet).SetMember(member, deadline)
}

func (b *Builder) ZSetMember(member []byte, score float64) error {
	return b.as(object.ZSet, rdb.TypeZSet2).ZSetMember(member, score)
}

// HashField leaves out a field that has expired on its way here.
func (b *Builder) HashField(field, value []byte, deadline int64) error {
	return b.as(object.Hash, rdb.TypeHash).HashField(field, value, deadline)
}

func (b *Builder) StreamEntry(id rdb.StreamID, fields [][]byte) error {
	return b.asStream().StreamEntry(id, fields)
}

func (b *Builder) StreamState(s rdb.StreamState) error { return b.asStream().StreamState(s) }

func (b *Builder) StreamGroup(g rdb.StreamGroup) error {
	err := b.asStream().StreamGroup(g)
	b.Recounted = b.inner.Recounted
	return err
}

func (b *Builder) StreamConsumer(s rdb.StreamConsumer) error { return b.asStream().StreamConsumer(s) }

func (b *Builder) StreamPending(p rdb.StreamPending) error { return b.asStream().StreamPending(p) }
