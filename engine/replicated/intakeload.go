package replicated

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/shard"
)

// loadBytes is how large a parcel of keys becomes, and so how long its shard serves nobody else.
const loadBytes = 128 << 10

// Keys are those of an RDB file, or of a piece of one.
type Keys interface {
	Next() (*rdb.Key, error)
	Raw() ([]byte, error)
}

// Load adds keys, which replace those of their names. Loaded has to follow.
func (in *Intake) Load(ctx context.Context, keys Keys) error {
	w := rdb.NewPlainWriter(rdb.Version)
	w.Own()
	for ; ; w.Reset() {
		k, err := keys.Next()
		if k == nil || err != nil {
			return err
		}
		if err := in.loadKey(ctx, keys, k, w); err != nil {
			return fmt.Errorf("the key %.64q: %w", k.Name, err)
		}
		if len(in.parcels[in.groupOf(k.Name)]) >= loadBytes {
			if err := in.Loaded(ctx); err != nil {
				return err
			}
		}
	}
}

// loadKey adds the key that Next has returned to its parcel. w is empty.
func (in *Intake) loadKey(ctx context.Context, keys Keys, k *rdb.Key, w *rdb.Writer) (err error) {
	var raw []byte
	f, isFile := keys.(*rdb.File)
	short := true
	if isFile && in.takesInParts(k.Type) {
		raw, short, err = f.RawIfShort(longValueBytes)
	} else {
		raw, err = keys.Raw()
	}
	if err != nil || short && rdb.Empty(k.Type, raw) {
		return err
	}
	if err := in.admits(k.Database, k.Name); err != nil {
		return err
	}
	if !short {
		return in.loadLong(ctx, f, k)
	}
	if err := w.Value(k.Type, raw); err != nil {
		return err
	}
	restore := restoring(k, w.Payload())
	in.noteLevel(in.d.engine.Table.Lookup(restore[0]), restore)
	in.add(in.groupOf(k.Name), k.Database, restore...)
	return nil
}

func restoring(k *rdb.Key, payload []byte) [][]byte {
	args := [][]byte{[]byte("RESTORE"), k.Name, strconv.AppendInt(nil, k.Deadline, 10), payload, []byte("REPLACE"), []byte("ABSTTL")}
	switch {
	case k.Frequency >= 0:
		return append(args, []byte("FREQ"), strconv.AppendInt(nil, int64(k.Frequency), 10))
	case k.Idle >= 0:
		return append(args, []byte("IDLETIME"), strconv.AppendInt(nil, k.Idle, 10))
	}
	return args
}

// admits says why a key is none of the Intake's.
func (in *Intake) admits(database int, key []byte) error {
	if in.takesLedger {
		database = shard.DatabasesFor(database) - 1
	}
	if databases := in.d.o.Config.Databases; database < 0 || database >= databases {
		return fmt.Errorf("it is in database %d, and there are %d (databases)", database, databases)
	}
	if at := slot.Of(key); !in.right.Has(at) {
		return fmt.Errorf("slot %d was not the primary's when the copy began: finish the resharding there, and begin again", at)
	}
	return nil
}

// AddLibrary adds a library of functions, in the place of one with its name. Loaded has to follow, and says what is wrong with it.
func (in *Intake) AddLibrary(source []byte) error {
	in.addFunctionCommand([]byte("LOAD"), []byte("REPLACE"), source)
	return nil
}

// AddIndex adds a search index, unless the cluster has one with its name. Loaded has to follow, and logs what is wrong with it.
func (in *Intake) AddIndex(x rdb.Index) error {
	if databases := in.d.o.Config.Databases; x.Database >= databases {
		return fmt.Errorf("%v: there are %d databases", x, databases)
	}
	for _, command := range x.Commands() {
		in.addIndexCommand(x.Database, command)
	}
	return nil
}

// Loaded is Deliver for what must arrive whole.
func (in *Intake) Loaded(ctx context.Context) error {
	if err := in.Deliver(ctx); err != nil {
		return err
	}
	return cmp.Or(in.LeftOut()...)
}
