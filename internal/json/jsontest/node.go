package jsontest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// A Node is a JSON value. Text is that of a scalar as Redis prints it, or "[" or "{". Names are set in an object, and need no
// escapes.
type Node struct {
	Text  string
	Names []string
	Items []*Node
}

// IsArray reports whether the node is an array.
func (n *Node) IsArray() bool { return n.Text == "[" }

// IsObject reports whether the node is an object.
func (n *Node) IsObject() bool { return n.Text == "{" }

// String returns the compact text.
func (n *Node) String() string { return string(n.appendText(nil)) }

func (n *Node) appendText(dst []byte) []byte {
	dst = append(dst, n.Text...)
	for i, item := range n.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if n.IsObject() {
			dst = append(dst, `"`+n.Names[i]+`":`...)
		}
		dst = item.appendText(dst)
	}
	if n.IsArray() {
		return append(dst, ']')
	} else if n.IsObject() {
		return append(dst, '}')
	}
	return dst
}

// Clone returns a deep copy.
func (n *Node) Clone() *Node {
	c := &Node{Text: n.Text, Names: slices.Clone(n.Names)}
	for _, item := range n.Items {
		c.Items = append(c.Items, item.Clone())
	}
	return c
}

// All returns the node and all nodes inside it, parents first.
func (n *Node) All() []*Node {
	all := []*Node{n}
	for _, item := range n.Items {
		all = append(all, item.All()...)
	}
	return all
}

// Member returns the member with a name, or nil.
func (n *Node) Member(name string) *Node {
	if i := slices.Index(n.Names, name); i >= 0 {
		return n.Items[i]
	}
	return nil
}

// Put replaces a member, or adds it at the end.
func (n *Node) Put(name string, v *Node) {
	if old := n.Member(name); old != nil {
		*old = *v
		return
	}
	n.Names, n.Items = append(n.Names, name), append(n.Items, v)
}

// Remove takes out the items from one rank up to another.
func (n *Node) Remove(from, to int) {
	if n.Items = slices.Delete(n.Items, from, to); n.IsObject() {
		n.Names = slices.Delete(n.Names, from, to)
	}
}

// RandomName returns one of so many names.
func RandomName(r *rand.Rand, names int) string { return "n" + strconv.Itoa(r.IntN(names)) }

// Random returns a value of about so many nodes.
func Random(r *rand.Rand, nodes int) *Node {
	if nodes <= 1 {
		return randomScalar(r)
	}
	n := &Node{Text: "["}
	kind, count := r.IntN(5), 1+r.IntN([]int{3, nodes}[r.IntN(2)])
	if kind < 2 {
		n.Text = "{"
	}
	for floats := r.IntN(3); len(n.Items) < count; {
		switch {
		case n.IsObject():
			n.Put(RandomName(r, 2*count), Random(r, r.IntN(2*nodes/count+1)*3/4))
		case kind == 2:
			n.Items = append(n.Items, randomFloat(r, floats))
		default:
			n.Items = append(n.Items, Random(r, r.IntN(2*nodes/count+1)*3/4))
		}
	}
	return n
}

func randomScalar(r *rand.Rand) *Node {
	switch r.IntN(8) {
	case 0:
		return &Node{Text: []string{"null", "true", "false", "[", "{"}[r.IntN(5)]}
	case 1, 2:
		return randomFloat(r, r.IntN(3))
	case 3, 4:
		return &Node{Text: fmt.Sprint(r.Int64()>>(8+r.IntN(56)) - 5)}
	}
	length := r.IntN(20)
	if r.IntN(40) == 0 {
		length = r.IntN(1 << r.IntN(14))
	}
	return &Node{Text: `"` + strings.Repeat("s", length) + `"`}
}

// randomFloat returns, by its form, a float32, the shortest decimal of one, or a float64.
func randomFloat(r *rand.Rand, form int) *Node {
	f, bits := float64(1-2*r.IntN(2))*(0.1+0.8*r.Float64()), 64
	if form < 2 {
		f, bits = float64(float32(f)), 64-32*form
	}
	return &Node{Text: strconv.FormatFloat(f, 'f', -1, bits)}
}
