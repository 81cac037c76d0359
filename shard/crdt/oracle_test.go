package crdt_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hyperkv/shard/crdt"
)

// An oracle keeps all operations, and works out what a site shows from the rules alone. It knows no merge, and
// forgets nothing.
type oracle struct{ operations []*operation }

// An operation writes facts at paths, and does away with those below others.
type operation struct {
	dot    crdt.Dot
	stamp  crdt.Stamp
	seen   crdt.Vector
	writes []fact
	// removes takes what the operation has seen; kills takes all that has not seen the operation.
	removes, kills []string
}

// A path is key/change, key/deadline, or key/type/… with what the type has.
type fact struct {
	path, text string
	number     int64
	by         *operation
}

// A view is the facts that stand.
type view []fact

func below(path string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

func (o *oracle) view(seen crdt.Vector) (v view) {
	known := slices.DeleteFunc(slices.Clone(o.operations), func(op *operation) bool { return !seen.Has(op.dot) })
	for _, op := range known {
		for _, f := range op.writes {
			if f.by = op; !removed(known, f) && !killed(known, f.path, op, len(f.path)+1) {
				v = append(v, f)
			}
		}
	}
	return v
}

func removed(known []*operation, f fact) bool {
	return slices.ContainsFunc(known, func(op *operation) bool { return below(f.path, op.removes) && op.seen.Has(f.by.dot) })
}

// killed looks at prefixes that are shorter than a length. The removal of a group falls with all groups, too.
func killed(known []*operation, path string, by *operation, length int) bool {
	for _, op := range known {
		for _, prefix := range op.kills {
			if len(prefix) < length && strings.HasPrefix(path, prefix) && !by.seen.Has(op.dot) && !killed(known, prefix, op, len(prefix)) {
				return true
			}
		}
	}
	return false
}

func (v view) under(prefix string) view {
	return slices.DeleteFunc(slices.Clone(v), func(f fact) bool { return !strings.HasPrefix(f.path, prefix) })
}

// names are the next parts of the paths below a prefix.
func (v view) names(prefix string) (names []string) {
	for _, f := range v.under(prefix) {
		name, _, _ := strings.Cut(f.path[len(prefix):], "/")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (v view) latestFirst() view {
	return slices.SortedFunc(slices.Values(v), func(a, b fact) int {
		return cmp.Or(cmp.Compare(b.by.stamp, a.by.stamp), cmp.Compare(a.by.dot.Site(), b.by.dot.Site()))
	})
}

func (v view) greatest() (n int64) {
	for _, f := range v {
		n = max(n, f.number)
	}
	return n
}

func pathOf(key string, t crdt.Type) string { return fmt.Sprintf("%s/%d/", key, t) }

func (v view) has(key string, t crdt.Type) bool { return len(v.under(pathOf(key, t))) > 0 }

func (v view) typeOf(key string) crdt.Type {
	for _, change := range v.under(key + "/change").latestFirst() {
		if t := crdt.Type(change.number); v.has(key, t) {
			return t
		}
	}
	return crdt.TypeNone
}

func (v view) cell(path string) string {
	text, added := "0", v.under(path+"added")
	if set := v.under(path + "set"); len(set) > 0 {
		text = set.latestFirst()[0].text
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return text
	}
	for _, f := range added {
		n += f.number
	}
	return strconv.FormatInt(n, 10)
}

// each maps the names below a prefix to what f makes of their paths.
func (v view) each(prefix string, f func(path string) any) map[string]any {
	all := map[string]any{}
	for _, name := range v.names(prefix) {
		all[name] = f(prefix + name + "/")
	}
	return all
}

func (v view) show() string {
	keys := map[string]string{}
	for _, key := range v.names("") {
		t, deadline := v.typeOf(key), cmp.Or(v.under(key+"/deadline").greatest(), crdt.Never)
		var content any
		switch path := pathOf(key, t); t {
		case crdt.TypeNone:
			continue
		case crdt.TypeString:
			content = v.cell(path)
		case crdt.TypeHash, crdt.TypeScoredSet:
			content = v.each(path, func(path string) any { return v.cell(path) })
		case crdt.TypeSet, crdt.TypeList:
			content = v.names(path)
		case crdt.TypeStream:
			groups := v.each(path+"group/", func(path string) any { return v.under(path).greatest() })
			content = fmt.Sprint(v.under(path+"last").greatest(), v.names(path+"entry/"), groups)
		case crdt.TypeHyperLogLog:
			content = len(v.names(path))
		}
		keys[key] = fmt.Sprint(t, " ", content, " ", deadline)
	}
	return fmt.Sprint(keys)
}

// showAsOracle leaves out the order of lists, which the rules do not fix.
func showAsOracle(s crdt.Keyspace) string {
	keys := map[string]string{}
	for name, k := range s.All {
		content := showContent(k)
		switch k.Type() {
		case crdt.TypeList:
			content = fmt.Sprint(slices.Sorted(read[crdt.Sequence](k).Elements))
		case crdt.TypeStream:
			stream, groups := read[crdt.Stream](k), map[string]uint64{}
			for name, done := range stream.Groups {
				groups[name] = done.Sequence
			}
			content = fmt.Sprint(stream.LastID().Sequence, slices.Sorted(maps.Values(maps.Collect(stream.Entries))), groups)
		}
		keys[name] = fmt.Sprint(k.Type(), " ", content, " ", k.Deadline())
	}
	return fmt.Sprint(keys)
}
