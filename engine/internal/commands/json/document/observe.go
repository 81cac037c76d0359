package document

import (
	"slices"

	"hyperkv/internal/json/packed"
	"hyperkv/shard/object"
)

// An Observer hears of each value that edits are about to change. It must not change the document.
type Observer interface {
	// Change tells of one value. The changes come in an order in which they could be made one after the other: a rank is where
	// the element is after the changes before it. The Change is borrowed.
	Change(c *Change)
}

// A Change is a value that comes, goes or is replaced.
type Change struct {
	// Path leads to the value. It is empty for the document's value.
	Path []Step
	Fate object.Fate
	// Old and New are set for a value that is replaced.
	Old, New packed.Value
}

// A Step leads from a container to one of its items.
type Step struct {
	InArray bool
	// Name is that of a member.
	Name []byte
	// Rank is that of an element, and Len the length of its array before the first change.
	Rank, Len int
}

// Tell tells an observer what Apply is going to do, and returns the edits for Apply. It goes from the end of the document to
// the beginning, so that no edit moves the locations of those that remain.
func (d *Document) Tell(o Observer, edits []Edit) []Edit {
	edits = normalize(edits)
	var c Change
	for _, e := range slices.Backward(edits) {
		path := e.at[1:]
		if !e.replaces {
			path = path[:len(path)-1]
		}
		v := d.Root()
		c = Change{Path: c.Path[:0]}
		for _, rank := range path {
			children := d.Children(v, int(rank))
			name, child := children.Next()
			c.Path, v = append(c.Path, d.stepIn(v, name, int(rank))), child
		}
		switch rank := e.rank(len(e.at) - 1); {
		case e.clears:
			d.tellItems(o, &c, object.Goes, v, d.Children(v, 0), 0, d.Len(v))
		case e.replaces:
			c.Fate, c.Old, c.New = object.Changes, v, packed.Of(e.items)
			o.Change(&c)
		case e.removes > 0:
			d.tellItems(o, &c, object.Goes, v, d.Children(v, rank), rank, e.removes)
		default:
			d.tellItems(o, &c, object.Comes, v, d.Children(packed.Run(v.Kind(), e.items, e.adds), 0), rank, e.adds)
		}
	}
	return edits
}

func (d *Document) stepIn(container packed.Value, name []byte, rank int) Step {
	if container.Kind() == packed.Object {
		return Step{Name: name}
	}
	return Step{InArray: true, Rank: rank, Len: d.Len(container)}
}

// tellItems tells of adjacent items that come or go in the container at the change's path.
func (d *Document) tellItems(o Observer, c *Change, fate object.Fate, container packed.Value, items Children, rank, count int) {
	c.Fate, c.Path = fate, append(c.Path, d.stepIn(container, nil, rank))
	last := &c.Path[len(c.Path)-1]
	for range count {
		last.Name, _ = items.Next()
		if o.Change(c); fate == object.Comes {
			last.Rank++
		}
	}
}
