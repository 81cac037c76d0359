package topology

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
)

// Shared grows with the users, and a change touches few of its entries. So from LevelDeltas on, a topology is logged, sent and
// stored as a delta on an earlier one, its base. A delta has all other fields in full.
type delta struct {
	Topology          // whose Shared has the entries that are new or changed
	Base     uint64   `json:"base_epoch,omitempty"`
	Dropped  []string `json:"dropped,omitempty"`
}

// ErrNoBase says that a delta is on a topology that the reader does not have.
var ErrNoBase = errors.New("the topology builds on one that this node does not have")

// ChangedKeys returns the keys in which two values of Shared differ. A deleted entry differs from an empty one and from none.
func ChangedKeys(from, to map[string][]byte) (keys []string) {
	kept := 0
	for key, value := range to {
		old, had := from[key]
		if had {
			kept++
		}
		if !had || (old == nil) != (value == nil) || !bytes.Equal(old, value) {
			keys = append(keys, key)
		}
	}
	if kept == len(from) {
		return keys
	}
	for key := range from {
		if _, has := to[key]; !has {
			keys = append(keys, key)
		}
	}
	return keys
}

// SameBesideShared reports whether two topologies differ at most in Epoch and Shared.
func (t *Topology) SameBesideShared(other *Topology) bool {
	a, b := *t, *other
	a.Epoch, a.Shared, b.Epoch, b.Shared = 0, nil, 0, nil
	return reflect.DeepEqual(a, b)
}

// BuildsOn reports whether the topology can be a delta on a base, which may be nil. An epoch names one topology only within
// a Lineage.
func (t *Topology) BuildsOn(base *Topology) bool {
	return base != nil && base.Level >= LevelDeltas && base.ID == t.ID && base.Epoch < t.Epoch && slices.Equal(base.Lineage(), t.Lineage())
}

// EncodeOn is Encode as a delta, if the topology BuildsOn the base.
func (t *Topology) EncodeOn(base *Topology) []byte {
	if !t.BuildsOn(base) {
		return t.Encode()
	}
	d := delta{Topology: *t, Base: base.Epoch}
	d.Shared = map[string][]byte{}
	for _, key := range ChangedKeys(base.Shared, t.Shared) {
		if value, has := t.Shared[key]; has {
			d.Shared[key] = value
		} else {
			d.Dropped = append(d.Dropped, key)
		}
	}
	text, _ := json.Marshal(d) // numbers and texts cannot fail
	return text
}

// DecodeOn is Decode that also reads a delta on one of some bases, which may be nil.
func DecodeOn(text []byte, bases ...*Topology) (*Topology, error) {
	d := new(delta)
	t, err := &d.Topology, json.Unmarshal(text, d)
	if err = t.check(err); err != nil {
		return nil, err
	} else if d.Base == 0 {
		return t, nil
	}
	at := slices.IndexFunc(bases, func(base *Topology) bool { return t.BuildsOn(base) && base.Epoch == d.Base })
	if at < 0 {
		return nil, ErrNoBase
	}
	if changed := t.Shared; bases[at].Shared != nil {
		t.Shared = maps.Clone(bases[at].Shared)
		maps.Copy(t.Shared, changed)
	}
	for _, key := range d.Dropped {
		delete(t.Shared, key)
	}
	return t, nil
}
