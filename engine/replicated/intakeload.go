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
		raw, err := keys.Raw()
		if err == nil && rdb.Empty(k.Type, raw) {
			continue
		}
		if err = cmp.Or(err, in.admits(k.Database, k.Name)); err == nil {
			err = w.Value(k.Type, raw)
		}
		if err != nil {
			return fmt.Errorf("the key %.64q: %w", k.Name, err)
		}
		group, restore := in.groupOf(k.Name), restoring(k, w.Payload())
		in.noteLevel(in.d.engine.Table.Lookup(restore[0]), restore)
		if in.add(group, k.Database, restore...); len(in.parcels[group]) >= loadBytes {
			if err := in.Loaded(ctx); err != nil {
				return err
			}
		}
	}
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
