package json_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/json/jsontest"
	"hyperkv/internal/testkit"
)

// A model runs random commands on a tree of nodes, one match after the other.
type model struct {
	*rand.Rand
	root *jsontest.Node
}

// path returns a random path with its matches, among which a node may be twice.
func (m *model) path() (path string, matches []*jsontest.Node) {
	path, matches = "$", []*jsontest.Node{m.root}
	for range m.IntN(4) {
		guide := matches[m.IntN(len(matches))]
		if len(guide.Items) == 0 || len(matches) > 500 {
			break
		}
		rank, other, from := m.IntN(len(guide.Items)), m.IntN(len(guide.Items)), matches
		if matches = nil; m.IntN(8) == 0 && !strings.Contains(path, "..") {
			parents := from
			path, from = path+"..", nil
			for _, n := range parents {
				from = append(from, n.All()...)
			}
		}
		selector, ranks := m.selector(guide, rank, other)
		path += "[" + selector + "]"
		for _, n := range from {
			for _, rank := range ranks(n) {
				if rank >= 0 && rank < len(n.Items) {
					matches = append(matches, n.Items[rank])
				}
			}
		}
	}
	return path, matches
}

func (m *model) selector(guide *jsontest.Node, rank, other int) (string, func(*jsontest.Node) []int) {
	switch choice := m.IntN(6); {
	case choice == 0:
		return "*", func(n *jsontest.Node) (all []int) {
			for i := range n.Items {
				all = append(all, i)
			}
			return all
		}
	case guide.IsObject():
		name := guide.Names[rank]
		return "'" + name + "'", func(n *jsontest.Node) []int { return []int{slices.Index(n.Names, name)} }
	case choice == 1:
		return fmt.Sprint(rank, ",", other, ",", rank), inArrays(rank, other, rank)
	}
	return strconv.Itoa(rank), inArrays(rank)
}

func inArrays(ranks ...int) func(*jsontest.Node) []int {
	return func(n *jsontest.Node) []int {
		if n.IsArray() {
			return ranks
		}
		return nil
	}
}

func patched(target, patch *jsontest.Node) {
	if !patch.IsObject() {
		*target = *patch.Clone()
		return
	}
	if !target.IsObject() {
		*target = jsontest.Node{Text: "{"}
	}
	for i, name := range patch.Names {
		if rank := slices.Index(target.Names, name); patch.Items[i].Text != "null" {
			if rank < 0 {
				target.Put(name, &jsontest.Node{Text: "null"})
			}
			patched(target.Member(name), patch.Items[i])
		} else if rank >= 0 {
			target.Remove(rank, rank+1)
		}
	}
}

// step changes the model, and returns the command that does the same.
func (m *model) step() []string {
	path, matches := m.path()
	value := jsontest.Random(m.Rand, []int{1, 1, 6, 2000 / len(matches)}[m.IntN(4)])
	each := func(fits func(*jsontest.Node) bool, change func(n *jsontest.Node)) {
		for _, n := range matches {
			if fits(n) {
				change(n)
			}
		}
	}
	isAny, isArray, index := func(*jsontest.Node) bool { return true }, (*jsontest.Node).IsArray, m.IntN(9)-4
	nearest := func(index int, n *jsontest.Node) int {
		if index < 0 {
			index += len(n.Items)
		}
		return max(0, min(index, len(n.Items)-1))
	}
	switch choice := m.IntN(10); {
	case len(value.String())*len(matches) > 1<<20 || path == "$" && choice < 4:
		return []string{"JSON.TYPE", "k", path}
	case choice == 0:
		each(isAny, func(n *jsontest.Node) { *n = *value.Clone() })
		return []string{"JSON.SET", "k", path, value.String()}
	case choice == 1:
		gone := map[*jsontest.Node]bool{}
		each(isAny, func(n *jsontest.Node) { gone[n] = true })
		for _, n := range m.root.All() {
			for rank := len(n.Items) - 1; rank >= 0; rank-- {
				if gone[n.Items[rank]] {
					n.Remove(rank, rank+1)
				}
			}
		}
		return []string{"JSON.DEL", "k", path}
	case choice == 2 && !strings.Contains(path, ".."):
		each(isAny, func(n *jsontest.Node) { patched(n, value) })
		return []string{"JSON.MERGE", "k", path, value.String()}
	case choice == 3:
		each(isArray, func(n *jsontest.Node) {
			if n.Remove(min(nearest(-2, n)+1, len(n.Items)), len(n.Items)); len(n.Items) > 0 {
				n.Remove(0, 1)
			}
		})
		return []string{"JSON.ARRTRIM", "k", path, "1", "-2"}
	case choice == 4:
		each(isArray, func(n *jsontest.Node) { n.Items = append(n.Items, value.Clone(), value.Clone()) })
		return []string{"JSON.ARRAPPEND", "k", path, value.String(), value.String()}
	case choice == 5:
		each(isArray, func(n *jsontest.Node) { n.Items = slices.Insert(n.Items, 0, value.Clone()) })
		return []string{"JSON.ARRINSERT", "k", path, "0", value.String()}
	case choice == 6:
		each(func(n *jsontest.Node) bool { return n.IsArray() && len(n.Items) > 0 }, func(n *jsontest.Node) { n.Remove(nearest(index, n), nearest(index, n)+1) })
		return []string{"JSON.ARRPOP", "k", path, strconv.Itoa(index)}
	case choice == 7:
		each(func(n *jsontest.Node) bool { return n.Text[0] == '"' }, func(n *jsontest.Node) { n.Text = n.Text[:len(n.Text)-1] + `+"` })
		return []string{"JSON.STRAPPEND", "k", path, `"+"`}
	case choice == 8 && matches[0].IsObject() && !strings.ContainsAny(path, "*,."):
		name := jsontest.RandomName(m.Rand, 20)
		matches[0].Put(name, value)
		return []string{"JSON.MSET", "k", path + "." + name, value.String()}
	}
	each(isAny, func(n *jsontest.Node) {
		if negated, ok := map[string]string{"true": "false", "false": "true"}[n.Text]; ok {
			n.Text = negated
		}
	})
	return []string{"JSON.TOGGLE", "k", path}
}

// A second server is given the effects. It loads the document from time to time, so that its form may be another.
func TestCommandsAgainstModel(t *testing.T) {
	seeds := uint64(120)
	if testing.Short() {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			handlers, c := newHandlers(t)
			_, replica := newHandlers(t)
			m := model{Rand: rand.New(rand.NewPCG(seed, 1)), root: new(jsontest.Node)}
			for step := range 100 {
				var command []string
				if len(m.root.Items) == 0 {
					m.root = jsontest.Random(m.Rand, []int{40, 8000}[seed%2])
					command = []string{"JSON.SET", "k", "$", m.root.String()}
				} else {
					command = m.step()
				}
				c.Must(command...)
				for _, effect := range handlers.Take().Effects {
					words, _ := testkit.Split(effect)
					replica.Must(words...)
				}
				if len(m.root.Items) == 0 {
					continue
				}
				path, matches := m.path()
				want := (&jsontest.Node{Text: "[", Items: matches}).String()
				if got := c.Must("JSON.GET", "k", path).Text(); got != want || c.Must("JSON.GET", "k").Text() != m.root.String() {
					t.Fatalf("after %.100q, %s is\n%.300s\nwant\n%.300s", command, path, got, want)
				}
				if step%20 == 19 {
					if replica.Must("JSON.GET", "k").Text() != m.root.String() {
						t.Fatal("the effects give another document")
					}
					replica.Must("RESTORE", "k", "0", c.Must("DUMP", "k").Text(), "REPLACE")
				}
			}
		})
	}
}
