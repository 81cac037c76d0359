package datatypetest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A toy maps numbers to texts. It uses all that a layout can say: a snapshot reads two of its trees and not the third,
// and its root has a header.
//
//	root: fronts │ backs │ index │ bytes of all texts 8
//	        │        │       └──► the numbers, descending
//	        │        └──► the second half of each text, by number
//	        └──► the first half
//
// Each leaf is one element: a zero byte, then the half.
type toy struct {
	home  object.Home
	trees [toyTrees]object.Tree
}

const (
	toyFronts = iota
	toyBacks
	toyIndex
	toyTrees

	toyBytesAt   = toyTrees * object.TreeStateBytes
	toyRootBytes = toyBytesAt + 8
)

// The toy is declared twice. No cluster has reached the level of the second.
const toyType, futureType object.Type = 15, 14

func init() {
	declareToy(toyType, "TOY", "toy-value", 't', topology.Level)
	declareToy(futureType, "FUTURE", "toy-later", 'u', topology.Level+1)
}

func declareToy(id object.Type, prefix, name string, tag byte, level int) {
	object.Declare(id, object.Layout{
		Name: name, TreeEncoding: object.Raw, Trees: toyTrees, SnapshotTrees: toyIndex, HeaderBytes: toyRootBytes - toyBytesAt,
		Len: func(h object.Home, _ *object.Limits, _ int64) int { return toyOf(h, id).trees[toyFronts].Len() },
	})
	module := &rdb.ModuleType{Name: name, Version: 1, OldestVersion: 1, NewestVersion: 1, Module: "toy", Values: "toys",
		Check: func(m *rdb.ModuleReader) error { return readToy(m, func(uint64, []byte) {}) }}
	datatype.Register(&datatype.Type{
		ID: id, Kind: rdb.Module, Modules: []*rdb.ModuleType{module}, Level: level, Family: toyFamily(id, prefix),
		Save: func(w datatype.Writer, v datatype.Value) bool {
			t, m := toyOf(v.Home, id), w.Module(module)
			m.Unsigned(uint64(t.trees[toyFronts].Len()))
			t.each(func(n uint64, text []byte) {
				m.Unsigned(n)
				m.Text(text)
				w.Step()
			})
			m.End()
			return true
		},
		Loader: func(b *datatype.Builder) datatype.Loader { return &toyLoader{b: b, id: id} },
		Digest: func(d *datatype.Digest, v datatype.Value) bool {
			d.ChainNumber(datatype.DigestModule)
			toyOf(v.Home, id).each(func(n uint64, text []byte) {
				d.Chain(decimal(n))
				d.Chain(text)
			})
			return true
		},
		Members: datatype.Members{
			Name: "toymap",
			Kinds: []datatype.MemberKind{{Tag: tag, Name: "number", Rule: ledger.Latest,
				ValidName: func(name []byte) bool { _, err := toyNumber(name); return err == nil }}},
			Get: func(k *datatype.Merger, v datatype.Value, name []byte) ledger.Value {
				n, _ := toyNumber(name[1:])
				text, found := toyOf(v.Home, id).get(n)
				return ledger.Value{Exists: found, Bytes: k.Keep(text)}
			},
			Each: func(_ *datatype.Merger, v datatype.Value, to *datatype.Visitor) {
				toyOf(v.Home, id).each(func(n uint64, text []byte) { to.Visit(tag, object.ElementOf(decimal(n)), text, 0) })
			},
			Apply: func(k *datatype.Merger, changes []datatype.Change) {
				for _, c := range changes {
					if c.Is.Exists {
						k.Run([]byte(prefix+".SET"), c.Name[1:], c.Is.Bytes)
					}
				}
				k.RemoveEach([]byte(prefix+".DEL"), changes)
			},
		},
	})
}

var errToyOrder = errors.New("the numbers of a toy do not ascend")

// readToy reads a count, and so many numbers with their texts.
func readToy(m *rdb.ModuleReader, visit func(n uint64, text []byte)) error {
	count, next := m.Unsigned(), uint64(0)
	if count == 0 {
		return rdb.ErrEmpty
	}
	for ; count > 0 && m.Err() == nil; count-- {
		n := m.Unsigned()
		if n < next || n > math.MaxInt64 {
			return errToyOrder
		}
		visit(n, m.Text())
		next = n + 1
	}
	return m.Err()
}

type toyLoader struct {
	datatype.BaseLoader
	b  *datatype.Builder
	id object.Type
}

func (l *toyLoader) Module(m *rdb.ModuleReader) error {
	return readToy(m, toyOf(l.b.Stage(object.Raw, make([]byte, toyRootBytes)), l.id).set)
}

// toyAttempts counts the calls of TOY.ATTEMPT, which no undo takes back.
var toyAttempts atomic.Int64

func toyFamily(id object.Type, prefix string) *engine.Family {
	set := func(c *shard.Call) error {
		n, err := toyNumber(c.Args[2])
		if err != nil {
			return err
		}
		v, err := c.DB.OpenForWrite(c.Key(), id)
		if err != nil {
			return err
		}
		if v == nil {
			v = c.DB.Create(c.Key(), id, object.Raw, make([]byte, toyRootBytes), 0)
		}
		toyOf(v, id).set(n, c.Args[3])
		return c.Reply.OK()
	}
	del := func(c *shard.Call) error {
		v, err := c.DB.OpenForWrite(c.Key(), id)
		if v == nil {
			return cmp.Or(err, c.Reply.OK())
		}
		t := toyOf(v, id)
		for _, arg := range c.Args[2:] {
			if n, err := toyNumber(arg); err == nil {
				t.remove(n)
			}
		}
		if t.trees[toyFronts].Len() == 0 {
			c.DB.Drop(v)
		}
		return c.Reply.OK()
	}
	all := func(c *shard.Call) error {
		v, err := c.DB.Open(c.Key(), id)
		if v == nil {
			return cmp.Or(err, c.Reply.Null())
		}
		t := toyOf(v, id)
		lines := []string{string(decimal(binary.LittleEndian.Uint64(v.Root()[toyBytesAt:])))}
		for at := t.trees[toyIndex].First(); at.Valid(); at.Next() {
			text, _ := t.get(^at.Key().Hi)
			lines = append(lines, string(decimal(^at.Key().Hi))+"="+string(text))
		}
		return c.Reply.BulkStrings(lines...)
	}
	attempt := func(c *shard.Call) error { return c.Reply.Int(toyAttempts.Add(1)) }
	return &engine.Family{Name: strings.ToLower(prefix), Commands: []engine.Command{
		{Name: prefix + ".SET", Arity: 4, Run: set, Keys: engine.OneKey("RW update"), Flags: engine.Write | engine.DenyOOM},
		{Name: prefix + ".DEL", Arity: -3, Run: del, Keys: engine.OneKey("RW delete"), Flags: engine.Write},
		{Name: prefix + ".ALL", Arity: 2, Run: all, Keys: engine.OneKey("RO access"), Flags: engine.Read},
		{Name: prefix + ".ATTEMPT", Arity: 2, Run: attempt, Keys: engine.OneKey("RO"), Flags: engine.Read},
	}}
}

func toyNumber(text []byte) (uint64, error) {
	if n, ok := resp.ParseInt(text); ok && n >= 0 {
		return uint64(n), nil
	}
	return 0, resp.ErrNotInteger
}

func decimal(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

func toyOf(h object.Home, id object.Type) *toy {
	t := &toy{home: h}
	for i := range t.trees {
		t.trees[i] = object.OpenTree(h, id, i)
	}
	return t
}

// seek finds the leaf with a key in one of the trees, or the leaf beside which that belongs.
func (t *toy) seek(tree int, key uint64) (c object.Cursor, found bool) {
	c = t.trees[tree].Seek(object.Key{Hi: key}, nil)
	return c, c.Valid() && c.Key().Hi == key
}

func (t *toy) get(n uint64) (text []byte, found bool) {
	for _, tree := range []int{toyFronts, toyBacks} {
		var c object.Cursor
		if c, found = t.seek(tree, n); found {
			text = append(text, t.trees[tree].Leaf(c.Leaf())[1:]...)
		}
	}
	return text, found
}

func (t *toy) each(visit func(n uint64, text []byte)) {
	for c := t.trees[toyFronts].First(); c.Valid(); c.Next() {
		text, _ := t.get(c.Key().Hi)
		visit(c.Key().Hi, text)
	}
}

func (t *toy) set(n uint64, text []byte) {
	old, found := t.get(n)
	fate := object.Comes
	if found {
		fate = object.Changes
	}
	t.announce(fate, n, old)
	t.put(toyFronts, n, text[:len(text)/2])
	t.put(toyBacks, n, text[len(text)/2:])
	t.put(toyIndex, ^n, nil)
	t.save(len(text) - len(old))
}

func (t *toy) put(number int, key uint64, half []byte) {
	tree, at := &t.trees[number], object.Key{Hi: key}
	c, found := t.seek(number, key)
	if found {
		leaf, room := tree.Splice(c.Leaf(), 1, len(tree.Leaf(c.Leaf()))-1, len(half))
		copy(room, half)
		c.Set(leaf, at, 1)
		return
	}
	leaf := tree.NewLeaf(1+len(half), 0)
	copy(tree.Leaf(leaf), append([]byte{0}, half...))
	switch {
	case !c.Valid():
		tree.Append(leaf, at, 1)
	case at.Less(c.Key()):
		first, firstKey := c.Leaf(), c.Key()
		c.Set(leaf, at, 1)
		c.InsertAfter(first, firstKey, 1)
	default:
		c.InsertAfter(leaf, at, 1)
	}
}

func (t *toy) remove(n uint64) {
	old, found := t.get(n)
	if !found {
		return
	}
	t.announce(object.Goes, n, old)
	for tree, key := range [toyTrees]uint64{n, n, ^n} {
		c, _ := t.seek(tree, key)
		t.trees[tree].FreeLeaf(c.Leaf())
		c.Remove()
	}
	t.save(-len(old))
}

func (t *toy) announce(fate object.Fate, n uint64, old []byte) {
	if o := t.home.Change(); o != nil {
		o.Member(&object.MemberChange{Fate: fate, Member: object.ElementOf(decimal(n)), Value: object.ElementOf(old)})
	}
}

func (t *toy) save(moreBytes int) {
	root := t.home.Root()
	for i := range t.trees {
		t.trees[i].Save(root[i*object.TreeStateBytes:])
	}
	binary.LittleEndian.PutUint64(root[toyBytesAt:], binary.LittleEndian.Uint64(root[toyBytesAt:])+uint64(moreBytes))
}
