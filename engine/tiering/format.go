package tiering

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"hyperkv/persist/backend"
	"hyperkv/persist/journal"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// Each record ends with a CRC-32C of its key and itself.
//
//	State       0: a State, 1: the sources of libraries, 2: the records of search indexes, all as JSON
//	Directory   type and flags │ identity │ size │ deadline │ name, with varints
//	Values      segments, as package shard makes them

// A State is what is known of a checkpoint that a start can build on.
type State struct {
	Version int   `json:"version"`
	Created int64 `json:"created_ms"`
	// Keys counts those of the ledger too.
	Keys      uint64         `json:"keys"`
	Databases map[uint64]int `json:"databases"`
	// Shards is shard.Checkpoint.Shards.
	Shards     map[uint64]int `json:"shards,omitempty"`
	LastNumber uint64         `json:"last_number"`
	// IsSiteCopy is that of keyless.State.
	IsSiteCopy bool `json:"site_copy,omitempty"`
	Place
}

// A Place is where a checkpoint stands in the log.
type Place struct {
	// Position is nil if there is no log.
	Position *journal.Position `json:"position,omitempty"`
	// Base is the number by which the log knows it, as it knows snapshots.
	Base uint64 `json:"base"`
	// Groups is, on a node of a cluster, where it stands in the log of each group.
	Groups json.RawMessage `json:"groups,omitempty"`
}

// A checkpoint with search indexes has a version of its own, so that a HyperKV without search refuses the checkpoint. So has one with
// synonyms or dictionaries.
const stateVersion, stateVersionIndexed, stateVersionWithWords = 1, 2, 3

var stateKey, librariesKey, indexesKey = backend.Key{Number: 0}, backend.Key{Number: 1}, backend.Key{Number: 2}

const (
	flagParted = 1 << (4 + iota)
	flagInt
	flagStays
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const sumBytes = 4

func sumOf(k backend.Key, parts ...[]byte) uint32 {
	sum := uint32(k.Number) ^ uint32(k.Number>>32) ^ k.Segment*0x9e3779b1
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return sum
}

// ErrDamaged is in the errors about records that are not as they were written.
var ErrDamaged = backend.ErrCorrupt

// unseal returns a record without its sum.
func unseal(k backend.Key, record []byte) ([]byte, error) {
	at := len(record) - sumBytes
	if at < 0 || binary.LittleEndian.Uint32(record[at:]) != sumOf(k, record[:at]) {
		return nil, ErrDamaged
	}
	return record[:at], nil
}

// A sink makes a batch of what it is given.
type sink struct {
	batch  backend.Batch
	buffer []byte
	sum    [sumBytes]byte
	parts  [][]byte
}

func (s *sink) put(t backend.Table, k backend.Key, parts ...[]byte) {
	binary.LittleEndian.PutUint32(s.sum[:], sumOf(k, parts...))
	s.parts = append(append(s.parts[:0], parts...), s.sum[:])
	s.batch.Put(t, k, s.parts...)
	clear(s.parts)
}

func (s *sink) putJSON(k backend.Key, value any) {
	text, _ := json.Marshal(value) // numbers and bytes cannot fail
	s.put(backend.State, k, text)
}

func (s *sink) Key(k *shard.StoredKey) {
	first := byte(k.Type)
	for i, set := range [...]bool{k.Parted, k.IsInt, k.Stays} {
		if set {
			first |= flagParted << i
		}
	}
	p := binary.AppendUvarint(append(s.buffer[:0], first), k.Identity)
	s.buffer = binary.AppendVarint(binary.AppendVarint(p, k.Size), k.Deadline)
	s.put(backend.Directory, backend.Key{Number: k.Number}, s.buffer, k.Name)
}

func (s *sink) Segment(number uint64, segment uint32, parts ...[]byte) {
	s.put(backend.Values, backend.Key{Number: number, Segment: segment}, parts...)
}

func (s *sink) DropSegment(number uint64, segment uint32) {
	s.batch.Delete(backend.Values, backend.Key{Number: number, Segment: segment})
}

func (s *sink) Drop(at shard.Address) {
	if s.batch.Delete(backend.Directory, backend.Key{Number: at.Number}); at.Parted {
		s.batch.DeleteSegments(backend.Values, at.Number)
	} else {
		s.batch.Delete(backend.Values, backend.Key{Number: at.Number})
	}
}

// Freed implements shard.CheckpointSink.
func (s *sink) Freed(bytes int64) { s.batch.AddFreed(bytes) }

// readKey reads a record of the directory, from which the name borrows.
func readKey(at backend.Key, record []byte) (k shard.StoredKey, err error) {
	p, err := unseal(at, record)
	if err == nil && len(p) > 0 {
		k = shard.StoredKey{Type: object.Type(p[0] & 15), IsInt: p[0]&flagInt != 0, Stays: p[0]&flagStays != 0}
		k.Address = shard.Address{Number: at.Number, Parted: p[0]&flagParted != 0}
		var a, b, c int
		k.Identity, a = binary.Uvarint(p[1:])
		k.Size, b = binary.Varint(p[1+max(a, 0):])
		k.Deadline, c = binary.Varint(p[1+max(a, 0)+max(b, 0):])
		if min(a, b, c) > 0 {
			if k.Name = p[1+a+b+c:]; isPossible(&k) {
				return k, nil
			}
		}
	}
	return k, fmt.Errorf("record %d of the directory: %w", at.Number, ErrDamaged)
}

func isPossible(k *shard.StoredKey) bool {
	return k.Type.Layout() != nil && k.Deadline >= 0 && k.Number > 0 && k.Number <= shard.NumberMax &&
		(k.IsInt && k.Type == object.String || !k.IsInt && k.Size >= 0 && k.Size <= math.MaxInt) &&
		len(k.Name) <= keyspace.StringBytesMax && (k.Stays || len(k.Name) <= keyspace.StubKeyBytesMax)
}

func readJSON(r backend.Reader, k backend.Key, value any) (found bool, err error) {
	record, found, err := r.Get(backend.State, k, nil)
	if err == nil && found {
		if record, err = unseal(k, record); err == nil {
			err = json.Unmarshal(record, value)
		}
	}
	if err != nil {
		return false, fmt.Errorf("read what the last checkpoint is: %w", err)
	}
	return found, nil
}

var errNoCheckpoint = errors.New("it has no checkpoint: its files are lost")

// ReadState reads that of the last checkpoint that a backend has.
func ReadState(r backend.Reader) (*State, error) {
	state := new(State)
	switch found, err := readJSON(r, stateKey, state); {
	case err != nil:
		return nil, err
	case !found:
		return nil, errNoCheckpoint
	case state.Version < stateVersion || state.Version > stateVersionWithWords:
		return nil, fmt.Errorf("its checkpoint has version %d, and this HyperKV knows %d: start the HyperKV that wrote it", state.Version, stateVersionWithWords)
	}
	return state, nil
}
