package crdt_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"hyperkv/shard/crdt"
	"hyperkv/shard/crdt/crdttest"
)

// All types on a few keys show what the oracle says, at every step and however early dots are settled. The long
// form: go test ./shard/crdt -run StableDot -stories 100000 -timeout 0
func TestStableDotGoesAndNothingReturns(t *testing.T) {
	for seed := range seeds {
		var o oracle
		r := rand.New(rand.NewPCG(seed, 1))
		names, types := []string{"a", "b"}[r.IntN(2):], make([]crdt.Type, 1+r.IntN(3))
		for i := range types {
			types[i] = crdt.Type(1 + r.IntN(int(crdt.TypeHyperLogLog)))
		}
		crdttest.Check(t, seed, crdttest.Subject[crdt.Keyspace]{
			Change: func(r *rand.Rand, e crdt.Event, seen crdt.Vector, s crdt.Keyspace) crdt.Keyspace {
				c := command{operation: &operation{dot: e.Dot, stamp: e.Stamp, seen: seen}, rand: r, event: e, view: o.view(seen)}
				o.operations = append(o.operations, c.operation)
				return c.onKeyspace(s, names, types)
			},
			Show:   showAsOracle,
			Expect: func(seen crdt.Vector) string { return o.view(seen).show() },
		})
	}
}

// A command is a random change, made both to a keyspace and as an operation for the oracle.
type command struct {
	*operation
	rand  *rand.Rand
	event crdt.Event
	view  view
	name  string
	key   crdt.Key
}

func (c *command) remove(path string) { c.removes = append(c.removes, path) }

func (c *command) add(f fact) { c.writes = append(c.writes, f) }

func (c *command) replace(f fact) {
	c.remove(f.path)
	c.add(f)
}

func (c *command) onKeyspace(s crdt.Keyspace, names []string, types []crdt.Type) crdt.Keyspace {
	if c.rand.IntN(20) == 0 {
		for _, c.name = range names {
			c.key = s.Get(c.name)
			c.clearAllBut(crdt.TypeNone)
		}
		c.remove("")
		return s.Clear(c.event)
	}
	c.name = pick(c.rand, names...)
	c.key = s.Get(c.name)
	t := c.view.typeOf(c.name)
	deadline := fact{path: c.name + "/deadline", number: pick(c.rand, crdt.Never, 1+c.rand.Int64N(99))}
	switch kind := c.rand.IntN(10); {
	case kind == 0 && t != crdt.TypeNone:
		c.begin(t)
		c.replace(deadline)
		return s.Change(c.name, c.key.Expire(c.event, deadline.number))
	case kind == 1:
		c.begin(crdt.TypeNone)
		c.remove(deadline.path)
		return s.Change(c.name, c.key.Clear(c.event))
	case kind == 2 && slices.Contains(types, crdt.TypeString):
		c.begin(crdt.TypeString)
		c.replace(deadline)
		return s.Change(c.name, c.key.Set(c.event, c.setCell(pathOf(c.name, crdt.TypeString), "text"), deadline.number))
	case t == crdt.TypeNone:
		t = pick(c.rand, types...)
		c.remove(deadline.path)
	}
	c.begin(t)
	return s.Change(c.name, c.onContent(t, pathOf(c.name, t)))
}

func (c *command) begin(t crdt.Type) {
	c.replace(fact{path: c.name + "/change", number: int64(t)})
	c.clearAllBut(t)
}

// clearAllBut kills nothing for hidden content that the site has dropped already.
func (c *command) clearAllBut(kept crdt.Type) {
	for t := crdt.TypeString; t <= crdt.TypeHyperLogLog; t++ {
		if t == kept {
			continue
		}
		c.remove(pathOf(c.name, t))
		switch there := c.view.has(c.name, t) && (t == c.view.typeOf(c.name) || c.key.Conflicts() > 0); {
		case there && t == crdt.TypeStream:
			c.kills = append(c.kills, pathOf(c.name, t)+"group/")
		case there && t == crdt.TypeHyperLogLog:
			c.kills = append(c.kills, pathOf(c.name, t))
		}
	}
}

func (c *command) setCell(path string, other string) (text string) {
	text = pick(c.rand, other, strconv.Itoa(100*c.rand.IntN(10)))
	c.remove(path)
	c.add(fact{path: path + "set", text: text})
	return text
}

func (c *command) addToCell(path string) (n int64) {
	n = c.rand.Int64N(10) - 3
	c.add(fact{path: path + "added", number: n})
	return n
}

func (c *command) onContent(t crdt.Type, path string) crdt.Key {
	e, k, member, kind := c.event, c.key, anyName(c.rand), c.rand.IntN(3)
	at := path + member + "/"
	switch t {
	case crdt.TypeString:
		return crdt.Write(k, e, read[crdt.Cell](k).Add(e, crdt.Integer(c.addToCell(path))))
	case crdt.TypeHash:
		switch hash := read[crdt.Map[crdt.Cell]](k); kind {
		case 0:
			c.remove(at)
			return crdt.Write(k, e, hash.Remove(e, member))
		case 1:
			return crdt.Write(k, e, crdt.Entry(member, hash.Get(member).Set(e, c.setCell(at, "text"))))
		default:
			return crdt.Write(k, e, crdt.Entry(member, hash.Get(member).Add(e, crdt.Integer(c.addToCell(at)))))
		}
	case crdt.TypeScoredSet:
		switch scored := read[crdt.ScoredSet](k); kind {
		case 0:
			c.remove(at)
			return crdt.Write(k, e, scored.Remove(e, member))
		case 1:
			score, _ := strconv.ParseFloat(c.setCell(at, "7"), 64)
			return crdt.Write(k, e, scored.Set(e, member, score))
		default:
			return crdt.Write(k, e, scored.Increase(e, member, float64(c.addToCell(at))))
		}
	case crdt.TypeSet:
		if c.remove(at); kind == 0 {
			return crdt.Write(k, e, read[crdt.Set](k).Remove(e, member))
		}
		c.add(fact{path: at})
		return crdt.Write(k, e, read[crdt.Set](k).Add(e, member))
	case crdt.TypeList:
		return crdt.Write(k, e, c.onList(read[crdt.Sequence](k), path))
	case crdt.TypeStream:
		return crdt.Write(k, e, c.onStream(read[crdt.Stream](k), path))
	}
	element := strconv.Itoa(c.rand.IntN(10))
	c.add(fact{path: path + element + "/"})
	return crdt.Write(k, e, read[crdt.HyperLogLog](k).Add(e, element))
}

func (c *command) onList(list crdt.Sequence, path string) crdt.Sequence {
	index := c.rand.IntN(list.Len() + 1)
	if index < list.Len() {
		c.remove(path + list.At(index) + "/")
		return list.Splice(c.event, index, index+1)
	}
	c.add(fact{path: path + c.dot.String() + "/"})
	return list.Insert(c.event, pick(c.rand, 0, index), c.dot.String())
}

func (c *command) onStream(stream crdt.Stream, path string) crdt.Stream {
	name := anyName(c.rand)
	group := path + "group/" + name + "/"
	switch kind := c.rand.IntN(4); {
	case kind == 0 && stream.Exists():
		done := c.rand.Int64N(99)
		c.add(fact{path: group, number: done})
		return stream.Advance(c.event, name, crdt.StreamID{Sequence: uint64(done)})
	case kind == 1 && len(c.view.under(group)) > 0:
		c.kills = append(c.kills, group)
		return stream.RemoveGroup(c.event, name)
	case kind == 2:
		for id, entry := range stream.Entries {
			c.remove(path + "entry/" + entry + "/")
			return stream.Remove(c.event, id)
		}
	}
	id, _ := stream.NextID(c.dot.Site(), 0)
	c.replace(fact{path: path + "last", number: int64(id.Sequence)})
	c.add(fact{path: path + "entry/" + c.dot.String() + "/"})
	return stream.Add(c.event, id, c.dot.String())
}

func read[V crdt.Content[V]](k crdt.Key) V {
	content, ok := crdt.Read[V](k)
	if !ok {
		panic(fmt.Sprintf("a key of type %d is read as %T", k.Type(), content))
	}
	return content
}

func showHash(hash crdt.Map[crdt.Cell]) string {
	fields := map[string]string{}
	for field, cell := range hash.All {
		fields[field], _ = cell.Get()
	}
	return fmt.Sprint(fields)
}

func showContent(k crdt.Key) string {
	switch k.Type() {
	case crdt.TypeString:
		text, _ := read[crdt.Cell](k).Get()
		return text
	case crdt.TypeHash:
		return showHash(read[crdt.Map[crdt.Cell]](k))
	case crdt.TypeSet:
		return fmt.Sprint(slices.Collect(read[crdt.Set](k).Members))
	case crdt.TypeScoredSet:
		scores := map[string]float64{}
		for _, s := range read[crdt.ScoredSet](k).Sorted() {
			scores[s.Member] = s.Score
		}
		return fmt.Sprint(scores)
	case crdt.TypeList:
		return fmt.Sprint(slices.Collect(read[crdt.Sequence](k).Elements))
	case crdt.TypeStream:
		var parts []string
		for id, entry := range read[crdt.Stream](k).Entries {
			parts = append(parts, fmt.Sprintf("%d-%d=%s", id.Millis, id.Sequence, entry))
		}
		for name, done := range read[crdt.Stream](k).Groups {
			parts = append(parts, fmt.Sprintf("%s@%d", name, done.Millis))
		}
		return fmt.Sprint(parts)
	case crdt.TypeHyperLogLog:
		return fmt.Sprint(read[crdt.HyperLogLog](k).Count())
	}
	return "nothing"
}
