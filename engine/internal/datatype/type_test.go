package datatype

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// unregistered has a layout, and never gets a Type.
const unregistered object.Type = 15

func init() {
	layout := *object.Hash.Layout()
	layout.Name = "unregistered"
	object.Declare(unregistered, layout)
}

func expectPanic(t *testing.T, want string, f func()) {
	t.Helper()
	defer func() {
		t.Helper()
		if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
			t.Errorf("got %s, want a panic about %s", got, want)
		}
	}()
	f()
}

func TestTypeWithAPartMissingDoesNotStart(t *testing.T) {
	f := func(spoil func(*Type), want string) {
		t.Helper()
		typ := *Of(object.Hash)
		typ.ID, typ.Kind, typ.Modules = unregistered, rdb.Module, []*rdb.ModuleType{{Name: "unchecked", Module: "m", Values: "values"}}
		typ.Members.Kinds = []MemberKind{{Tag: '?', Name: "field", Rule: ledger.Latest}}
		if err := typ.check(); err != nil {
			t.Fatalf("a complete type: %v", err)
		}
		spoil(&typ)
		expectPanic(t, want, func() { Register(&typ) })
	}
	f(func(t *Type) { t.ID-- }, "a layout")
	f(func(t *Type) { t.Kind = rdb.Unknown }, `"Kind"`)
	f(func(t *Type) { t.Modules = nil }, `"Modules"`)
	f(func(t *Type) { t.Modules[0].Values = "" }, "Module and Values")
	f(func(t *Type) { t.Members.ShapeID = func(Value) ShapeID { return ShapeID{} } }, "Monotonic")
	f(func(*Type) {}, "unchecked lacks Check")
	f(func(t *Type) { t.Save = nil }, `"Save"`)
	f(func(t *Type) { t.Loader = nil }, `"Loader"`)
	f(func(t *Type) { t.Digest = nil }, `"Digest"`)
	f(func(t *Type) { t.Level = 0 }, `"Level"`)
	f(func(t *Type) { t.Level = 2 }, `"Family"`)
	f(func(t *Type) { t.Members = Members{} }, `"Members.Name" "Members.Kinds" "Members.Get" "Members.Each" "Members.Apply"`)
	f(func(t *Type) { t.Members.Kinds[0] = MemberKind{} }, `"MemberKind.Tag" "MemberKind.Name" "MemberKind.Rule"`)
	f(func(t *Type) { t.Members.Kinds[0].Tag = tagField }, "the tag 'h'")
	f(func(t *Type) { t.Members.Kinds = append(t.Members.Kinds, t.Members.Kinds[0]) }, "the tag '?'")
	f(func(t *Type) { t.ID = object.Hash }, "is taken")
	f(func(t *Type) { t.Kind = rdb.Hash }, "is taken")
}

func TestLayoutWithoutATypeDoesNotStart(t *testing.T) {
	expectPanic(t, "(unregistered): it has a layout, and is not registered", func() { Families() })
	expectPanic(t, "not registered", func() { Of(unregistered) })
}
