package datatype

import (
	"fmt"

	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A Loader is shown values of one type, one after the other, and builds each in its Builder.
type Loader interface {
	rdb.Visitor
	// End completes the value after all of it was shown. After an error the value is discarded.
	End() error
	// Reset prepares for the next value, and lets go of the memory that the last one needed. If that value is
	// unfinished, Reset leaves its root up to date with its trees, which are freed next.
	Reset()
}

// A Builder makes keys of RDB values, in the selected database of its call. A collection is staged apart from its
// key, which gets it at the end; until then an old value stays, and there is a way back.
//
// A Builder is used again for the next key, and must not be copied. Owned by the turn of the key's shard.
type Builder struct {
	Call     *shard.Call
	Key      []byte
	Deadline int64
	// Recounted are the groups of a stream that came with a wrong count of entries read, as they are now.
	Recounted []rdb.StreamGroup

	form    rdb.Type
	current *Type // nil between two values
	built   bool
	staging bool // staged holds a collection
	staged  object.Loose
	loaders []Loader // by object.Type, each made when it is first needed
	steps   steps
}

// Build reads a value in the given form. After an error, the key is as it was, or gone if a long string
// has come from a file. A resp.Error says that the cluster lacks the Level.
func (b *Builder) Build(r *rdb.Reader, form rdb.Type) error {
	b.built = false
	t := byKind[form.Kind()]
	if form.Kind() == rdb.Module {
		module, err := r.PeekModule()
		if err != nil {
			return err
		}
		t = byModule[module]
	}
	if t == nil {
		return rdb.ErrUnsupported
	}
	if err := t.admit(b.Call); err != nil {
		return err
	}
	if err := r.Value(form, b.Begin(t, form)); err != nil {
		b.Abandon()
		return err
	}
	return b.End()
}

// Begin returns the visitor that is to be shown a value of a type. End or Abandon follows.
func (b *Builder) Begin(t *Type, form rdb.Type) rdb.Visitor {
	b.dropUnfinished()
	b.form, b.current, b.built, b.Recounted = form, t, false, nil
	for len(b.loaders) <= int(t.ID) {
		b.loaders = append(b.loaders, nil)
	}
	if b.loaders[t.ID] == nil {
		b.loaders[t.ID] = t.Loader(b)
	}
	return b.loaders[t.ID]
}

// End gives the key the value that was shown, unless the Loader finds fault with it.
func (b *Builder) End() error {
	if err := b.loaders[b.current.ID].End(); err != nil {
		b.Abandon()
		return err
	}
	if b.staging {
		b.Call.DB.Settle(b.Key, b.current.ID, &b.staged, b.Deadline)
	}
	b.endSteps(true)
	b.finish()
	return nil
}

// Abandon discards the value that was shown. The key stays as it was.
func (b *Builder) Abandon() {
	t, staging := b.current, b.staging
	if b.finish(); staging {
		b.Call.DB.Discard(b.Key, t.ID, &b.staged)
	}
	b.endSteps(false)
	b.built = false
}

func (b *Builder) finish() {
	b.loaders[b.current.ID].Reset()
	b.current, b.staging = nil, false
}

// dropUnfinished forgets a loader that a panic has left in the middle of a value.
func (b *Builder) dropUnfinished() {
	if b.current != nil {
		b.loaders[b.current.ID], b.current, b.staging = nil, nil, false
	}
}

// Release lets go of the call, the key and a long root, for a Builder that waits in a pool.
func (b *Builder) Release() {
	b.dropUnfinished()
	b.staged.Reset()
	*b = Builder{loaders: b.loaders, staged: b.staged}
}

// Built reports whether the last value has become a key. It has not if all its members had expired.
func (b *Builder) Built() bool { return b.built }

// Stage begins the collection with a root, which is copied, and returns its home. A Loader calls Stage once for a
// value, and not at all if no member is left of the value.
func (b *Builder) Stage(e object.Encoding, root []byte) object.Home {
	b.built, b.staging = true, true
	b.Call.DB.Loosen(b.Key, &b.staged, e, root)
	return &b.staged
}

// expired reports whether a member with the deadline has expired on its way here.
func (b *Builder) expired(deadline int64) bool { return deadline != 0 && deadline <= b.Call.Now }

// A dictLoader is what the loaders of sets and hashes share: once the collection is large, its further members are
// collected in a batch.
type dictLoader struct {
	BaseLoader
	b     *Builder
	batch object.Batch
	// expected is how many members the value says that it has, or 0. A packed collection would search itself for each
	// member until it outgrew its limit.
	expected uint64
}

// Expect implements rdb.Expecter.
func (l *dictLoader) Expect(members uint64) { l.expected = members }

// stage begins the collection with a packed root, unless more than packedMax members are expected.
func (l *dictLoader) stage(e object.Encoding, root []byte, packedMax int) object.Home {
	if l.expected > uint64(packedMax) {
		e, root = object.EmptyDict()
	}
	return l.b.Stage(e, root)
}

// added follows the insertion of a member, which is a duplicate unless it was fresh.
func (l *dictLoader) added(fresh bool) error {
	if !fresh {
		return rdb.ErrDuplicate
	}
	l.batch.Begin(&l.b.staged, l.b.current.ID)
	return nil
}

func (l *dictLoader) End() error {
	if l.batch.Begun() && l.batch.End() {
		return rdb.ErrDuplicate
	}
	return nil
}

// BaseLoader is embedded by each Loader, which overrides the methods of its own kind of values. The others fail.
type BaseLoader struct{}

var errOtherKind = fmt.Errorf("%w: the loader of the value's type does not read all of it", rdb.ErrUnsupported)

func (BaseLoader) String([]byte) error                      { return errOtherKind }
func (BaseLoader) ListElement([]byte) error                 { return errOtherKind }
func (BaseLoader) SetMember([]byte, int64) error            { return errOtherKind }
func (BaseLoader) ZSetMember([]byte, float64) error         { return errOtherKind }
func (BaseLoader) HashField(_, _ []byte, _ int64) error     { return errOtherKind }
func (BaseLoader) StreamEntry(rdb.StreamID, [][]byte) error { return errOtherKind }
func (BaseLoader) StreamState(rdb.StreamState) error        { return errOtherKind }
func (BaseLoader) StreamGroup(rdb.StreamGroup) error        { return errOtherKind }
func (BaseLoader) StreamConsumer(rdb.StreamConsumer) error  { return errOtherKind }
func (BaseLoader) StreamPending(rdb.StreamPending) error    { return errOtherKind }
func (BaseLoader) Module(*rdb.ModuleReader) error           { return errOtherKind }
func (BaseLoader) End() error                               { return nil }
func (BaseLoader) Reset()                                   {}
