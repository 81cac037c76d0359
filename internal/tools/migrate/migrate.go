package migrate

import (
	"context"
	"fmt"
	"io"

	"hyperkv/internal/rdb"
)

// A Source shows a dataset.
type Source interface {
	// Copy shows everything to t, and returns the first error of either.
	Copy(ctx context.Context, t Target) error
}

// A Target takes a dataset. It belongs to one goroutine.
type Target interface {
	// Key takes a key with its value, as it stands behind the key in an RDB file. Both are
	// borrowed. An error may concern a key from before.
	Key(k *rdb.Key, raw []byte) error
	// Library takes the source of a library of functions.
	Library(source []byte) error
	// Index takes the definition of a search index or a dictionary. A server that refuses a definition goes on without it, since
	// all keys are there.
	Index(x rdb.Index) error
	// End returns when everything has arrived. After an error of any method it is not called.
	End() error
}

// copyFrom reads src in the place of the file.
func (s RDB) copyFrom(ctx context.Context, src io.Reader, t Target) error {
	f, err := rdb.OpenFile(src)
	if err != nil {
		return err
	}
	f.PassedOver, f.Lacks, f.Unsupported = s.Note, s.Lacks, s.Unsupported
	return copyFile(ctx, f, t)
}

func copyFile(ctx context.Context, f *rdb.File, t Target) error {
	f.Function, f.Index = t.Library, t.Index
	if out, isFile := t.(*RDBFile); isFile {
		f.SiteCopy = func() { out.file.Aux(rdb.AuxSiteCopy, "yes") }
	}
	for ctx.Err() == nil {
		k, err := f.Next()
		if err != nil {
			return err
		}
		if k == nil {
			return nothingBehind(f)
		}
		raw, err := f.Raw()
		if f.Skips(err) {
			continue
		} else if err != nil {
			return fmt.Errorf("the key %.64q: %w", k.Name, err)
		}
		if rdb.Empty(k.Type, raw) {
			continue
		}
		if err := t.Key(k, raw); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func nothingBehind(f *rdb.File) error {
	var one [1]byte
	switch _, err := io.ReadFull(f.Rest(), one[:]); err {
	case io.EOF:
		return nil
	case nil:
		return fmt.Errorf("something stands behind the end of the RDB file, from byte %d on", f.Offset())
	default:
		return err
	}
}

// Nowhere is a Target that lets everything go, for those who only want to know whether a
// Source is whole.
type Nowhere struct{}

// Key implements Target.
func (Nowhere) Key(*rdb.Key, []byte) error { return nil }

// Library implements Target.
func (Nowhere) Library([]byte) error { return nil }

// Index implements Target.
func (Nowhere) Index(rdb.Index) error { return nil }

// End implements Target.
func (Nowhere) End() error { return nil }
