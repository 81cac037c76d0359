package object

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestIncompleteLayoutIsRefused(t *testing.T) {
	const free = typesMax - 1
	f := func(number Type, spoil func(*Layout), want string) {
		t.Helper()
		l := layouts[Hash]
		l.Name, l.Expiry = "other", new(*l.Expiry)
		if fault := l.fault(free); fault != "" {
			t.Fatalf("a complete layout %s", fault)
		}
		spoil(&l)
		defer func() {
			t.Helper()
			if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
				t.Errorf("got %s, want %q", got, want)
			}
		}()
		Declare(number, l)
	}
	for _, number := range []Type{None, Hash, typesMax} {
		f(number, func(*Layout) {}, "has a number")
	}
	f(free, func(l *Layout) { l.Name = "" }, "Name")
	f(free, func(l *Layout) { l.Name = "list" }, "Name")
	f(free, func(l *Layout) { l.Packed, l.Trees = nil, 0 }, "encodings")
	f(free, func(l *Layout) { l.TreeEncoding = 0 }, "encodings")
	f(free, func(l *Layout) { l.TreeEncoding = encodingsMax }, "encodings")
	f(free, func(l *Layout) { l.TreeEncoding = Listpack }, "both packed and in trees")
	f(free, func(l *Layout) { l.Trees = treesMax + 1 }, "impossible root")
	f(free, func(l *Layout) { l.SnapshotTrees = 0 }, "SnapshotTrees")
	f(free, func(l *Layout) { l.SnapshotTrees = 3 }, "SnapshotTrees")
	f(free, func(l *Layout) { l.leaves[0] = groupLeaves }, "nested trees")
	f(free, func(l *Layout) { l.Len = nil }, "Len")
	f(free, func(l *Layout) { l.Expiry.Remove = nil }, "Expiry")
	if slices.Contains(Types(), free) {
		t.Error("a refused layout is in the table")
	}
}
