package datatype

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/invariant"
	"hyperkv/internal/rdb"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Type is one type of value, as files, digests, other sites and a cluster see it. Immutable once registered.
type Type struct {
	// ID is the type's number, which has a layout in package object.
	ID object.Type
	// Kind is the kind of RDB values that the Loader is given. With rdb.Module, those are the values of Modules.
	Kind    rdb.Kind
	Modules []*rdb.ModuleType
	// Save writes a value, beginning with its RDB type. It writes nothing and returns false if all members of the
	// value have expired.
	Save func(w Writer, v Value) bool
	// Loader makes the Loader that a Builder uses for all its values of this type.
	Loader func(b *Builder) Loader
	// Digest takes a value into a digest, beginning with ChainNumber of Redis' number for the type. It returns false
	// if all members of the value have expired. The result is the same on every processor and in every encoding.
	Digest func(d *Digest, v Value) bool
	// Members says how sites merge values of this type.
	Members Members
	// Level is the topology.Level that has brought the type. It never changes, since the CRDT metadata of sites depends on it.
	Level int
	// Family has the type's commands, whose writes Families puts under the Level. The types of the first level have
	// none here: package embedded lists their families.
	Family *engine.Family
}

// A Value is the value of one key, borrowed for a call.
type Value struct {
	// Entry is set for a string, and Home for a collection.
	Entry  keyspace.Entry
	Home   object.Home
	Limits *object.Limits
	// Now is the time, in Unix milliseconds, up to which members count as expired.
	Now int64
}

// ValueOf is the Value of an entry. The collection is the entry's, nil for a string.
func ValueOf(e keyspace.Entry, collection *shard.Collection, limits *object.Limits, now int64) Value {
	if collection == nil {
		return Value{Entry: e, Limits: limits, Now: now}
	}
	return Value{Home: collection, Limits: limits, Now: now}
}

// The tables of registered types. They are filled before main begins, and only read afterwards.
var (
	byID     [math.MaxUint8 + 1]*Type
	byKind   [math.MaxUint8 + 1]*Type
	byModule = map[*rdb.ModuleType]*Type{}
	byTag    [math.MaxUint8 + 1]*MemberKind
)

// Register declares a type, and panics if a part of it is missing or is another type's. It is called from an init
// function, so that such a program does not start.
func Register(t *Type) {
	if err := t.check(); err != nil {
		panic(fmt.Sprintf("data type %d (%v): %v", t.ID, t.ID, err))
	}
	for _, module := range t.Modules {
		if err := rdb.RegisterModule(module); err != nil {
			panic(fmt.Sprintf("data type %d (%v): %v", t.ID, t.ID, err))
		}
		byModule[module] = t
	}
	if byID[t.ID] = t; t.Kind != rdb.Module {
		byKind[t.Kind] = t
	}
	for i := range t.Members.Kinds {
		kind := &t.Members.Kinds[i]
		kind.of, byTag[kind.Tag] = t, kind
	}
}

// check says what keeps the type from being registered.
func (t *Type) check() error {
	var missing []string
	need := func(part string, there bool) {
		if !there {
			missing = append(missing, part)
		}
	}
	m, collection := &t.Members, t.ID != object.String
	need("a layout in package object", t.ID.Layout() != nil)
	need("Kind", t.Kind != rdb.Unknown)
	need("Modules", t.Kind != rdb.Module || len(t.Modules) > 0)
	need("Module and Values of each module type", !slices.ContainsFunc(t.Modules, func(m *rdb.ModuleType) bool { return m.Module == "" || m.Values == "" }))
	need("Save", t.Save != nil)
	need("Loader", t.Loader != nil)
	need("Digest", t.Digest != nil)
	need("Level", t.Level >= firstLevel)
	need("Family", t.Family != nil || t.Level <= firstLevel)
	need("Members.Name", m.Name != "")
	need("Members.Kinds", len(m.Kinds) > 0 || !collection)
	need("Members.Get", m.Get != nil || !collection)
	need("Members.Each", m.Each != nil || !collection)
	need("Members.Apply", m.Apply != nil)
	need("Members.ShapeSize", m.ShapeID == nil || m.ShapeSize != nil)
	need("a Monotonic first kind of members", m.ShapeID == nil || len(m.Kinds) > 0 && m.Kinds[0].Monotonic)
	for i, kind := range m.Kinds {
		need("MemberKind.Tag", kind.Tag != 0)
		need("MemberKind.Name", kind.Name != "")
		need("MemberKind.Rule", kind.Rule != nil)
		if byTag[kind.Tag] != nil || slices.ContainsFunc(m.Kinds[:i], func(other MemberKind) bool { return other.Tag == kind.Tag }) {
			return fmt.Errorf("the tag %q of its members is taken", kind.Tag)
		}
	}
	switch {
	case len(missing) > 0:
		return fmt.Errorf("it lacks %q", missing)
	case byID[t.ID] != nil || byKind[t.Kind] != nil:
		return errors.New("its number or its Kind is taken")
	}
	return nil
}

// Of returns the Type of a key's value.
func Of(id object.Type) *Type {
	t := byID[id]
	invariant.Assert(t != nil, "a value of a type that is not registered")
	return t
}

// Families returns the commands that types bring with them, for the table of a server. It panics if package object
// has a layout for which no Type is registered, so that such a server does not start.
func Families() (all []engine.Family) {
	for _, id := range object.Types() {
		switch t := byID[id]; {
		case t == nil:
			panic(fmt.Sprintf("data type %d (%v): it has a layout, and is not registered", id, id))
		case t.Family != nil:
			family := *t.Family
			family.Commands = t.gated(family.Commands)
			all = append(all, family)
		}
	}
	return all
}
