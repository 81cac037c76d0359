package document

import (
	"slices"

	"hyperkv/internal/json/packed"
	"hyperkv/shard/object"
)

// CreateInSteps is Create for a value that is shown to the result. It makes the document by edits, so the value is never whole in memory.
func (d *Document) CreateInSteps(newHome func(e object.Encoding, root []byte) object.Home) packed.Steps {
	return &steps{d: d, newHome: newHome}
}

type steps struct {
	d       *Document
	newHome func(e object.Encoding, root []byte) object.Home
	at      Location // of the current container; empty outside the document's value
	items   []byte
}

func (s *steps) container() packed.Value {
	v := s.d.Root()
	for _, rank := range s.at[1:] {
		children := s.d.Children(v, int(rank))
		_, v = children.Next()
	}
	return v
}

func (s *steps) child(rank int) Location { return append(slices.Clone(s.at), int32(rank)) }

// Add gives a name that the object has already its later value, as packed.Parse does.
func (s *steps) Add(run packed.Value) {
	items := run.Items()
	if s.items = s.items[:0]; len(s.at) == 0 {
		s.d.Create(items.CopyRest(s.items), s.newHome)
		return
	}
	var edits []Edit
	container, count := s.container(), run.Len()
	for run.Kind() == packed.Object && items.More() {
		name, v := items.Next()
		if _, rank, found := s.d.Member(container, name, true); found {
			edits, count = append(edits, Set(s.child(rank), v.Append(nil))), count-1
		} else {
			s.items = v.Append(packed.AppendString(s.items, name))
		}
	}
	if s.items = items.CopyRest(s.items); count > 0 {
		edits = append(edits, Insert(s.child(s.d.Len(container)), s.items, count))
	}
	s.d.Apply(edits)
}

func (s *steps) Enter(name []byte) {
	rank := 0
	if len(s.at) > 0 {
		if container := s.container(); container.Kind() == packed.Object {
			_, rank, _ = s.d.Member(container, name, true)
		} else {
			rank = s.d.Len(container) - 1
		}
	}
	s.at = append(s.at, int32(rank))
}

func (s *steps) Leave() { s.at = s.at[:len(s.at)-1] }
