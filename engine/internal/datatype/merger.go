package datatype

import (
	"slices"
	"strconv"

	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A SiteKey is the key that package merging works on at the moment.
type SiteKey interface {
	// Name is the key's name.
	Name() []byte
	// Collection returns the key's value; ok is false unless the key holds that type. The value is valid until the
	// next command.
	Collection(t object.Type) (v Value, ok bool)
	// Room returns an empty slice with room for n bytes, which stay until the next key.
	Room(n int) []byte
	// Execute runs a command whose only key is this one, at the given position.
	Execute(command [][]byte, keyAt int)

	// Positions returns the list of the positions of a Positioned type's members, and its length.
	Positions() (object.ListView, int)
	// FindPosition returns the index of a position, or the index before which it belongs.
	FindPosition(position []byte) (at int, found bool)
	// PushPositions adds positions at one end, one after the other.
	PushPositions(front bool, positions [][]byte)
	// TrimPositions keeps the positions from one index up to another.
	TrimPositions(from, to int)
	// MaySplice reports whether all who repeat this site's changes know LSPLICE, and SplicePositions is that for positions.
	MaySplice() bool
	SplicePositions(from, count int, positions [][]byte)
}

// A Merger is a SiteKey with the means to build commands. Owned by the shard's turn.
type Merger struct {
	SiteKey
	command [][]byte
	buffer  []byte
	visitor Visitor
}

const (
	// commandMembersMax is how many members one command of a merge has at most.
	commandMembersMax = 1024
	// bufferBytesKept bounds the buffers that a Merger keeps from one key to the next.
	bufferBytesKept = 64 << 10
)

// Shrink lets go of memory that a large key has needed.
func (k *Merger) Shrink() {
	if cap(k.buffer)+cap(k.visitor.name)+cap(k.visitor.bytes) > bufferBytesKept || cap(k.command) > commandMembersMax {
		*k = Merger{SiteKey: k.SiteKey}
	}
}

// Each calls visit with each member of the key, which is a collection of the type. The bytes are borrowed, and visit
// must not read or change any key.
func (k *Merger) Each(t *Type, visit func(name []byte, v ledger.Value)) {
	v, _ := k.Collection(t.ID)
	k.EachOf(t, v, visit)
}

// EachOf is Each for any value of the type. It needs the SiteKey only if the type is Positioned.
func (k *Merger) EachOf(t *Type, v Value, visit func(name []byte, v ledger.Value)) {
	k.visitor.member = visit
	t.Members.Each(k, v, &k.visitor)
	k.visitor.member = nil
}

// Run runs a command whose first argument is the key, followed by args.
func (k *Merger) Run(name []byte, args ...[]byte) {
	k.command = append(append(k.command[:0], name, k.Name()), args...)
	k.Execute(k.command, 1)
}

// RunEach runs a command with the arguments that add appends for each change, in as few parts as may be. It runs
// nothing if add appends nothing.
func (k *Merger) RunEach(name []byte, changes []Change, add func(args [][]byte, c *Change) [][]byte) {
	for some := range slices.Chunk(changes, commandMembersMax) {
		k.command = append(k.command[:0], name, k.Name())
		for i := range some {
			k.command = add(k.command, &some[i])
		}
		if len(k.command) > 2 {
			k.Execute(k.command, 1)
		}
	}
}

// RemoveEach runs a command with the names, without their tags, of the members that go. A type calls it after it has
// added members, so that the key does not go in between.
func (k *Merger) RemoveEach(name []byte, changes []Change) {
	k.RunEach(name, changes, func(args [][]byte, c *Change) [][]byte {
		if c.Is.Exists {
			return args
		}
		return append(args, c.Name[1:])
	})
}

// Keep returns a copy of the bytes that stays until the next key.
func (k *Merger) Keep(p []byte) []byte { return append(k.Room(len(p)), p...) }

func (k *Merger) keepElement(e object.Element) []byte { return e.Append(k.Room(e.Len())) }

// number returns a number in decimal, which stays until the next key.
func (k *Merger) number(n int64) []byte {
	return strconv.AppendInt(k.Room(keyspace.IntTextBytes), n, 10)
}

var wordOne = []byte("1")
