package snapshot

import (
	"errors"
	"fmt"
	"io"

	"hyperkv/engine/internal/keyless"
	"hyperkv/internal/rdb"
	"hyperkv/shard"
)

// A BlockError says that a block is not one that was taken: it cannot be read, or holds
// what does not belong there.
type BlockError struct{ err error }

func (e *BlockError) Error() string { return e.err.Error() }

// Unwrap returns what is wrong.
func (e *BlockError) Unwrap() error { return e.err }

// InspectBlock reads a block of so many keys that a shard has taken under a router,
// as a Loader does, and keeps nothing of it. It does not look for keys or members that are there
// twice: with the right checksum, only a forged block has them.
// It returns the lowest setting of databases that the keys of the block need.
func InspectBlock(block []byte, keys, index int, router shard.Router) (databases int, err error) {
	return inspect(rdb.NewBytesReader(block), keys, index, router)
}

// InspectLongBlock is InspectBlock for a block that is read in parts.
func InspectLongBlock(block io.Reader, keys, index int, router shard.Router) (databases int, err error) {
	return inspect(rdb.NewBodyReader(block), keys, index, router)
}

func inspect(block *rdb.Reader, keys, index int, router shard.Router) (databases int, err error) {
	noteIndex := func(x rdb.Index) error {
		databases = max(databases, x.Database+1)
		return nil
	}
	there, err := each(&rdb.Body{Reader: block, Index: noteIndex}, func(body *rdb.Body, key *rdb.Key) error {
		databases = max(databases, shard.DatabasesFor(key.Database))
		if router.IndexOf(key.Name, shard.Hash(key.Name)) != index {
			return strange(key, index)
		}
		return wrong(key, body.Value(key.Type, rdb.Nothing{}))
	})
	if err != nil {
		return 0, err
	}
	return databases, counted(there, keys)
}

// HasClientKey reports whether a block has a key that is no CRDT metadata.
func HasClientKey(block []byte) (bool, error) { return hasClientKey(rdb.NewBytesReader(block)) }

// LongHasClientKey is HasClientKey for a block that is read in parts.
func LongHasClientKey(block io.Reader) (bool, error) { return hasClientKey(rdb.NewBodyReader(block)) }

func hasClientKey(block *rdb.Reader) (bool, error) {
	found := errors.New("found")
	_, err := each(&rdb.Body{Reader: block}, func(body *rdb.Body, key *rdb.Key) error {
		if key.Database < shard.LedgerFirst {
			return found
		}
		return wrong(key, body.Value(key.Type, rdb.Nothing{}))
	})
	if err == found {
		return true, nil
	}
	return false, err
}

// each calls visit for each key of a block, which reads the key's value, and says how many
// there are.
func each(body *rdb.Body, visit func(body *rdb.Body, key *rdb.Key) error) (keys int, err error) {
	for {
		key, err := body.Next()
		if err != nil {
			return keys, unreadable(err)
		}
		if key == nil {
			return keys, nil
		}
		if err := visit(body, key); err != nil {
			return keys, err
		}
		keys++
	}
}

// counted holds how many keys a block has against how many it should have.
func counted(keys, want int) error {
	if keys != want {
		return &BlockError{fmt.Errorf("there are %d keys in a block that should have %d", keys, want)}
	}
	return nil
}

// strange is the error about a key that another shard should have taken.
func strange(key *rdb.Key, index int) error {
	return &BlockError{fmt.Errorf("the key %.64q is not one of shard %d", key.Name, index)}
}

// wrong is the error about a value, nil if there is none.
func wrong(key *rdb.Key, err error) error {
	if err == nil {
		return nil
	}
	return unreadable(fmt.Errorf("the key %.64q: %w", key.Name, err))
}

// unreadable makes an error of reading one about the block; but what a newer version may
// have written is not wrong.
func unreadable(err error) error {
	if errors.Is(err, rdb.ErrUnsupported) || errors.As(err, new(*keyless.IndexError)) {
		return err
	}
	return &BlockError{err}
}
