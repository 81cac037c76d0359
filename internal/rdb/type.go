package rdb

import (
	"errors"
	"fmt"
)

// A Type is the first byte of a value: what it is, and in which form.
type Type byte

// The types of Redis 8.12 that exist here. What is missing between them does not, or is an opcode.
const (
	TypeString              Type = 0
	TypeList                Type = 1
	TypeSet                 Type = 2
	TypeZSet                Type = 3 // scores as texts
	TypeHash                Type = 4
	TypeZSet2               Type = 5 // scores as doubles
	TypeModule              Type = 6
	TypeModule2             Type = 7
	TypeHashZipmap          Type = 9
	TypeListZiplist         Type = 10
	TypeSetIntset           Type = 11
	TypeZSetZiplist         Type = 12
	TypeHashZiplist         Type = 13
	TypeListQuicklist       Type = 14 // of ziplists
	TypeStream              Type = 15
	TypeHashListpack        Type = 16
	TypeZSetListpack        Type = 17
	TypeListQuicklist2      Type = 18 // of listpacks and large elements
	TypeStream2             Type = 19 // with first, deleted and added
	TypeSetListpack         Type = 20
	TypeStream3             Type = 21 // with when a consumer was active
	TypeHashMetadataPreGA   Type = 22 // fields with deadlines
	TypeHashListpackExPreGA Type = 23
	TypeHashMetadata        Type = 24 // with the first deadline in front
	TypeHashListpackEx      Type = 25
	TypeStream4             Type = 26 // with what producers have said, so that nothing comes twice
	TypeStream5             Type = 27 // with pending entries that no consumer has
	TypeSetListpackEx       Type = 34 // members with deadlines, as fields in TypeHashListpackEx
	TypeSetMetadataRedis    Type = 35 // likewise, as in TypeHashMetadata

	// TypeSetMetadata is TypeSetMetadataRedis in snapshots of HyperKV, which are older than
	// that.
	TypeSetMetadata Type = 200
	// TypeHashValkey is a hash as Valkey 9 writes one with deadlines: there it has the
	// number of TypeHashMetadataPreGA.
	TypeHashValkey Type = 201
	// TypeSetValkey is a set as Valkey 10 writes one with deadlines, with the number of
	// TypeHashMetadata. It is never written.
	TypeSetValkey Type = 202
)

// A Kind is what a value is for those who use it.
type Kind uint8

// The kinds of values.
const (
	Unknown Kind = iota
	String
	List
	Set
	ZSet
	Hash
	Stream
	Module // see module.go
)

// forms says for each type its kind, and the RDB version that brought it.
var forms = [...]struct {
	kind    Kind
	version int
}{
	TypeString: {String, versionOldest}, TypeList: {List, versionOldest}, TypeSet: {Set, versionOldest},
	TypeZSet: {ZSet, versionOldest}, TypeHash: {Hash, versionOldest}, TypeZSet2: {ZSet, 8},
	TypeHashZipmap: {Hash, versionOldest}, TypeListZiplist: {List, versionOldest}, TypeSetIntset: {Set, versionOldest},
	TypeZSetZiplist: {ZSet, versionOldest}, TypeHashZiplist: {Hash, versionOldest},
	TypeListQuicklist: {List, 7}, TypeModule2: {Module, 8}, TypeStream: {Stream, 9},
	TypeHashListpack: {Hash, 10}, TypeZSetListpack: {ZSet, 10}, TypeListQuicklist2: {List, 10}, TypeStream2: {Stream, 10},
	TypeSetListpack: {Set, 11}, TypeStream3: {Stream, 11},
	TypeHashMetadataPreGA: {Hash, 12}, TypeHashListpackExPreGA: {Hash, 12},
	TypeHashMetadata: {Hash, 12}, TypeHashListpackEx: {Hash, 12},
	TypeStream4: {Stream, 13}, TypeStream5: {Stream, 14},
	TypeSetListpackEx: {Set, 17}, TypeSetMetadataRedis: {Set, 17},
	TypeSetMetadata: {Set, Version}, TypeHashValkey: {Hash, versionValkey}, TypeSetValkey: {Set, 82},
}

const (
	// Version is the newest RDB version that is written: that of Redis 7.4, which brought
	// fields with deadlines.
	Version       = 12
	versionHashes = Version
	// versionOldest is that of Redis 2.6, which brought DUMP.
	versionOldest = 6
)

// Kind is Unknown for what is no type, and for TypeModule, which no release of Redis has written.
func (t Type) Kind() Kind {
	if int(t) < len(forms) {
		return forms[t].kind
	}
	return Unknown
}

// Version is the RDB version that brought the type.
func (t Type) Version() int { return forms[t].version }

var (
	// ErrChecksum says that a payload is damaged.
	ErrChecksum = errors.New("version or checksum are wrong")
	// ErrEmpty says that a collection is empty, which no key may hold. All of it was
	// read.
	ErrEmpty = errors.New("a collection without elements")
	// ErrDuplicate says that a collection has an element twice.
	ErrDuplicate = errors.New("a duplicate element")
	// ErrUnsupported says that a value is of an unknown type, or of a module type that is not registered.
	ErrUnsupported = errors.New("an unsupported type")
	// ErrCorrupt says that the bytes are not what Redis would have written.
	ErrCorrupt = errors.New("corrupt")
)

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnsupported, fmt.Sprintf(format, args...))
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// A StreamID names an entry of a stream.
type StreamID struct{ Ms, Seq uint64 }

func (id StreamID) less(other StreamID) bool {
	return id.Ms < other.Ms || id.Ms == other.Ms && id.Seq < other.Seq
}

// StreamState is what a stream knows beside its entries.
type StreamState struct {
	Last       StreamID // the last that was given to an entry
	MaxDeleted StreamID
	Added      int64 // entries ever
}

// A StreamGroup is a consumer group without its consumers.
type StreamGroup struct {
	Name []byte
	Last StreamID // the last that was delivered
	// Read is how many entries the group has read in all, -1 when it is not known.
	Read int64
}

// A StreamConsumer is a consumer without what is pending. Times are in Unix
// milliseconds; Active is -1 for a consumer that never got anything.
type StreamConsumer struct {
	Name         []byte
	Seen, Active int64
}

// A StreamPending is an entry that was delivered and not acknowledged.
type StreamPending struct {
	ID        StreamID
	Consumer  int // which of the group's, in the order in which they were shown
	Delivered int64
	Count     int64 // of deliveries
}
