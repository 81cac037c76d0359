package datatype

import (
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// Members says how sites merge the values of one type.
//
// To active-active replication a collection is a map from names of members to bytes, in which each member is a
// multi-value register of its own. A name begins with the tag of its MemberKind, so that members of two types can
// stand side by side while sites disagree about a key's type. A merge has three steps:
//
//  1. Get and Each read the members that the key has at this site.
//  2. Package merging joins them with those of the other site, by the Rule of their kind.
//  3. Apply runs ordinary commands that make the key equal to the result. So the log, replicas, keyspace events,
//     WATCH and blocked clients need not know of sites.
//
// A type that merges as a whole has one member. A string has none: its text is kept with the key's deadline.
type Members struct {
	// Name is the answer of CRDT.TYPE.
	Name string
	// Kinds are the kinds of members that a value has. object.MemberChange.Kind is an index into them.
	Kinds []MemberKind
	// Positioned reports whether members are named by positions, which the SiteKey keeps beside the value.
	Positioned bool
	// ShapeID, if set, says that values merge only if they have the same shape, such as the same dimensions. Another shape counts as
	// another type, but see ShapeSize. Behind its tag, the name of each member begins with the ID. The name of the first kind ends there: that member is the
	// shape itself, it is Monotonic, and each write notes it. The other members go with their shape.
	ShapeID func(v Value) ShapeID
	// ShapeSize orders the shapes. Of two concurrent ones the larger stays, because by time each write to an old value would undo its
	// replacement, and sites that go on writing would each remove the other's value.
	ShapeSize func(id ShapeID) uint64
	// Journal, if set, says how the type merges between sites that know journals. The other fields are then for older sites.
	Journal *Journal
	// Get returns one member of the collection, by its whole name. The bytes are from k.Room.
	Get func(k *Merger, v Value, name []byte) ledger.Value
	// Each shows all members of the collection to Visitor.Visit.
	Each func(k *Merger, v Value, to *Visitor)
	// Apply makes the changes, which are in the order of their names. The key is of this type, or does not exist. For
	// a string the one change has no name, and the deadline of the key.
	Apply func(k *Merger, changes []Change)
}

// A ShapeID tells the shapes of one type apart.
type ShapeID [8]byte

// A MemberKind is one kind of members of a type.
type MemberKind struct {
	// Tag is the first byte of the members' names. It is part of the formats of links and files.
	Tag byte
	// Name is what CRDT.DEBUG calls such a member.
	Name string
	// Role is that in the type's Journal.
	Role Role
	// Rule chooses among concurrent writes.
	Rule ledger.Rule
	// Counter reports whether commands may increment such a member, so that the increments of all sites add up.
	Counter bool
	// Approximate reports whether the collection may show other bytes than were written to the member. The CRDT
	// metadata then keeps the written bytes.
	Approximate bool
	// Auxiliary reports whether such a member is bookkeeping: it keeps no key alive, and its bytes may differ
	// between sites that agree.
	Auxiliary bool
	// Monotonic reports whether commands can only raise the member's bytes. To lower them, a merge rebuilds the key.
	Monotonic bool
	// Large reports whether Get takes long, so that it is not called at each write.
	Large bool
	// ValidName and ValidBytes, if set, check a member from another site. The name is without the tag.
	ValidName, ValidBytes func([]byte) bool
	// Canonical, if set, returns merged bytes in the form in which Get returns them.
	Canonical func(merged []byte) []byte
	// AppendOld, if set, appends the bytes that a counter had before a change. Otherwise they are the change's Value.
	AppendOld func(dst []byte, m *object.MemberChange) []byte

	of *Type
}

// KindOf returns the kind of members with a tag, nil if there is none.
func KindOf(tag byte) *MemberKind { return byTag[tag] }

// Type is the type that has members of this kind.
func (k *MemberKind) Type() *Type { return k.of }

// A Change is a member that differs between the key and the result of a merge.
type Change struct {
	Name    []byte
	Was, Is ledger.Value
}

// A Visitor is shown the members of one collection, in memory that it uses again for each.
type Visitor struct {
	member      func(name []byte, v ledger.Value)
	name, bytes []byte
}

// Visit shows one member. It returns true, so that the visitor of a view can end with it.
func (v *Visitor) Visit(tag byte, member object.Element, bytes []byte, deadline int64) bool {
	v.name = member.Append(append(v.name[:0], tag))
	v.member(v.name, ledger.Value{Exists: true, Bytes: bytes, Deadline: deadline})
	return true
}

// text returns the text of an element, borrowed until the next member.
func (v *Visitor) text(e object.Element) []byte {
	v.bytes = e.Append(v.bytes[:0])
	return v.bytes
}
