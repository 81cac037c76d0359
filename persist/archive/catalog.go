package archive

import (
	"bytes"
	"context"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
)

const (
	catalogName     = "catalog"
	catalogCopyName = "catalog.copy" // as the last editor has left it, for when that is damaged
	catalogVersion  = 1
	// partialVersion is that of a catalog while it has a partial chain, which an older HyperKV would take for a full one.
	partialVersion  = 2
	catalogBytesMax = 256 << 20
	chainsFolder    = "chains"
)

// A Catalog says what there is in an archive.
type Catalog struct {
	Version int    `json:"version"`
	ID      string `json:"id"`
	// Run counts the editors there have been, and Numbered the chains.
	Run      int     `json:"run"`
	Numbered int     `json:"numbered"`
	Lease    *lease  `json:"lease,omitempty"`
	Chains   []Chain `json:"chains"` // in the order in which they were begun
	// Resume is what the next backup needs to add to the last chain; nil if none can.
	Resume json.RawMessage `json:"resume,omitempty"`
}

// A Chain is a full backup with its increments.
type Chain struct {
	Number int `json:"number"`
	// Run is that of the editor which began it, and names its folder.
	Run int `json:"run"`
	// History is the same for chains that have the same data where their times overlap.
	History    int     `json:"history"`
	Source     string  `json:"source"` // what was backed up, in words
	Increments int     `json:"increments"`
	Bytes      int64   `json:"bytes"`  // as stored
	Ranges     []Range `json:"ranges"` // in order; there is at least one
	// Dataset is the same for all chains of one server's data, across restarts and restores; empty if that is not known.
	Dataset string `json:"dataset,omitempty"`
	// Empty says that the full backup has no keys.
	Empty bool `json:"empty,omitempty"`
	// Keys says whether any recovery point of the chain has keys.
	Keys KeyPresence `json:"keys,omitempty"`
	// MissingSlots and UnconfirmedSlots are empty unless the chain is a partial backup of a cluster. They are the slots
	// that it lacks, and those that were read from a replica without a leader.
	MissingSlots     string `json:"missing_slots,omitempty"`
	UnconfirmedSlots string `json:"unconfirmed_slots,omitempty"`
	// First and Last are entries. Those between are found from the last.
	First Ref `json:"first"`
	Last  Ref `json:"last"`
}

// A KeyPresence says whether a chain can restore keys. The CRDT metadata of a site does not count.
type KeyPresence string

const (
	// KeysUnexamined is the presence in a chain of an older HyperKV. Retention then goes by Empty and Increments.
	KeysUnexamined KeyPresence = ""
	// KeysPresent says that some recovery point has keys, and KeysAbsent that none has.
	KeysPresent KeyPresence = "present"
	KeysAbsent  KeyPresence = "absent"
	// KeysTransient says that no backup run saw a key, but keys were written and removed between runs.
	KeysTransient KeyPresence = "transient"
	// KeysUnknown says that an examination has failed.
	KeysUnknown KeyPresence = "unknown"
)

// A Range is a time of which each second can be restored.
type Range struct {
	FromMillis int64 `json:"from"`
	ToMillis   int64 `json:"to"`
}

// Partial reports whether the chain may lack keys that its cluster had.
func (c Chain) Partial() bool { return c.MissingSlots != "" || c.UnconfirmedSlots != "" }

// FromMillis is the time of its full backup.
func (c *Chain) FromMillis() int64 { return c.Ranges[0].FromMillis }

// ToMillis is the last time that it has.
func (c *Chain) ToMillis() int64 { return c.Ranges[len(c.Ranges)-1].ToMillis }

// Reach adds a time that is not before ToMillis. unchanged says that the data was the same
// all the while since then.
func (c *Chain) Reach(millis int64, unchanged bool) {
	c.Ranges = slices.Clone(c.Ranges)
	if last := &c.Ranges[len(c.Ranges)-1]; unchanged || millis/1000 <= last.ToMillis/1000+1 {
		last.ToMillis = millis
	} else {
		c.Ranges = append(c.Ranges, Range{millis, millis})
	}
}

func folderOf(run int) string { return fmt.Sprintf("%s/%09d", chainsFolder, run) }

// An Archive is one as it was when it was opened. Immutable, but for that of an Editor.
type Archive struct {
	Catalog
	store Store
	key   *Key
}

// ErrNone is wrapped by what says that nothing is in a place.
var ErrNone = errors.New("there is no backup")

// Open reads the catalog.
func Open(ctx context.Context, store Store, key *Key) (*Archive, error) {
	a, _, err := open(ctx, store, key)
	return a, err
}

func open(ctx context.Context, store Store, key *Key) (a *Archive, version string, err error) {
	a = &Archive{store: store, key: key}
	stored, version, err := store.Get(ctx, catalogName, catalogBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		names, err := store.List(ctx, "")
		if err == nil && (slices.Contains(names, chainsFolder) || slices.Contains(names, catalogCopyName)) {
			return nil, "", fmt.Errorf("%s has lost its %s: %s", store, catalogName, useCopy)
		} else if err == nil {
			err = fmt.Errorf("%w in %s", ErrNone, store)
		}
		return a, "", err
	}
	if err != nil {
		return nil, "", fmt.Errorf("read the catalog of %s: %w", store, err)
	}
	a.Catalog, err = a.decodeCatalog(stored)
	return a, version, err
}

const useCopy = "if " + catalogCopyName + " is there, copy that to " + catalogName

var idPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

// decodeCatalog undoes encodeCatalog.
func (a *Archive) decodeCatalog(stored []byte) (c Catalog, err error) {
	plain, err := a.key.open(stored, catalogBytesMax)
	switch {
	case a.key == nil && isEncrypted(stored):
		return c, fmt.Errorf("%s is encrypted: name the file with its key by --encryption-key-file", a.store)
	case a.key != nil && bytes.HasPrefix(stored, []byte("\x1f\x8b")):
		return c, fmt.Errorf("%s is not encrypted, and a key was given: an archive is encrypted from its first backup on, or never", a.store)
	case errors.Is(err, errOtherKey):
		return c, fmt.Errorf("%s is encrypted with another key", a.store)
	}
	if err == nil {
		if text, sum, _ := bytes.Cut(plain, []byte("\n")); hmac.Equal(sum, a.key.sum(text)) {
			err = json.Unmarshal(text, &c)
		} else {
			err = errors.New("its checksum is wrong")
		}
	}
	if c.Version > partialVersion {
		return c, fmt.Errorf("%s has version %d, and this HyperKV knows versions up to %d: use the newer HyperKV that wrote it", a.store, c.Version, partialVersion)
	}
	if err == nil && (!idPattern.MatchString(c.ID) || slices.ContainsFunc(c.Chains, func(c Chain) bool { return len(c.Ranges) == 0 })) {
		err = errors.New("it is incomplete")
	}
	if err != nil {
		return c, fmt.Errorf("the catalog of %s is damaged or forged (%w): %s", a.store, err, useCopy)
	}
	c.Version = min(c.Version, catalogVersion) // encodeCatalog raises it for as long as that is needed
	return c, nil
}

// encodeCatalog makes a line of JSON and one with its sum, and seals them.
func (a *Archive) encodeCatalog(c *Catalog) ([]byte, error) {
	versioned := *c
	if slices.ContainsFunc(c.Chains, Chain.Partial) {
		versioned.Version = partialVersion
	}
	text, err := json.Marshal(versioned)
	if err != nil {
		return nil, err
	}
	return a.key.seal(slices.Concat(text, []byte("\n"), a.key.sum(text)))
}

// CheckCopy is an error if the copy of the catalog is damaged, or shows that an older catalog has
// been put in the place of the right one.
func (a *Archive) CheckCopy(ctx context.Context) error {
	stored, _, err := a.store.Get(ctx, catalogCopyName, catalogBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	copied, err := a.decodeCatalog(stored)
	if err != nil {
		return fmt.Errorf("%s of %s is damaged: the next backup writes it anew", catalogCopyName, a.store)
	}
	now, err := Open(ctx, a.store, a.key) // a backup may have run meanwhile
	if err == nil && (copied.Run > now.Run || copied.ID != now.ID) {
		err = fmt.Errorf("the catalog of %s has been replaced by an older or another one: %s", a.store, useCopy)
	}
	return err
}

func (a *Archive) String() string { return a.store.String() }
