package datatype

import (
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A Journal says how sites merge a type whose values are made of additions, and cannot be taken apart into members. Each site applies the
// additions of the others to its own value, so the values may differ within their error. merging/journal.go has the protocol.
//
// A value has a shape, which is its parameters, and a content, which is all of it. Of two shapes, the one with the greater bytes stays.
// Additions may be concatenated, and fit any shape. Immutable.
type Journal struct {
	// Tags are those of the members with the roles Anchor, Base and Addition. They are consecutive, and above those of the type's other members.
	Tags string

	AppendShape   func(dst []byte, v Value) []byte
	AppendContent func(dst []byte, v Value) []byte
	// IsBlank reports whether Create makes the same value of its shape.
	IsBlank func(v Value) bool
	// These check bytes from another site.
	IsShape, IsContent, AreAdditions func([]byte) bool

	// Create and Load give a value to a key that does not exist. Add changes the key's value.
	Create func(k *Merger, shape []byte)
	Load   func(k *Merger, content []byte)
	Add    func(k *Merger, additions []byte)

	// A type has one of the next two. Compact returns additions of a bounded size that have about the effect of the given ones.
	Compact func(shape, additions []byte) []byte
	// Unite returns a content with all that is in two others. It is for a type in which nothing counts twice. keepsLayout says that
	// the result is to have the ShapeID of the two, at the price of its error.
	Unite func(a, b []byte, keepsLayout bool) []byte
}

// A Role is what a member does in a Journal.
type Role uint8

// The roles. Any other member has none.
const (
	NoRole Role = iota
	Anchor
	Base
	Addition
)

// WithJournal returns the members of a type that merges by a journal. The type's own kinds remain for older sites.
func (m Members) WithJournal(j *Journal) Members {
	const dotBytes = 8
	isDot := func(name []byte) bool { return len(name) == dotBytes }
	m.Journal, m.Kinds = j, append(m.Kinds,
		MemberKind{Tag: j.Tags[0], Name: "shape", Role: Anchor, Rule: ledger.Greatest, Approximate: true, ValidName: isEmpty, ValidBytes: j.IsShape},
		MemberKind{Tag: j.Tags[1], Name: "base", Role: Base, Rule: ledger.Latest, Approximate: true, ValidName: isDot},
		MemberKind{Tag: j.Tags[2], Name: "addition", Role: Addition, Rule: ledger.Latest, Approximate: true, ValidName: isDot})
	return m
}

// Additions are what one command has added to a value.
type Additions struct{ Bytes []byte }

// A journalKeeper is the shard.Scribe of a site.
type journalKeeper interface {
	Additions(database int, key []byte) *Additions
}

// AdditionsOf precedes a command's additions to its first key, which exists. The command appends them to the result. That is nil unless a site
// keeps a journal of them, and then the command need not tell of the members that change.
func AdditionsOf(c *shard.Call) *Additions {
	if keeper, ok := c.ScribeOf(c.Key()).(journalKeeper); ok {
		return keeper.Additions(c.DB.Number, c.Key())
	}
	return nil
}
