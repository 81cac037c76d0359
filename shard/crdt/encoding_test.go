package crdt_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"hyperkv/shard/crdt"
)

var write = flag.Bool("write", false, "write the fixture of the present format")

// ofAllTypes leaves every kind of thing in A, settled and not.
func ofAllTypes(t *testing.T) *sites {
	s := newSites(t, applyAll)
	s.play("A SET s v; A INCRBY n 1; A SADD set a; A XADD x 1 e; A GROUP x g 1; A PFADD p x; sync; C FLUSHALL; " +
		"A INCRBY n 2.5; A HSET h f v; A SADD set b; A ZADD z m 1.5; A LPUSH l x; A LPUSH l y; A LINSERT l 1 z; A PFADD q y; " +
		"A XADD y 2 f; A GROUP y g 1; A GROUP y h 2; A DESTROY y g; A EXPIRE h 50; B SET set w; B SET s w; A SET s u; B>A; C>A")
	return s
}

func TestBytesOfVersionOne(t *testing.T) {
	const fixture = "testdata/replica-1.bin"
	written, err := ofAllTypes(t).replicas[0].MarshalBinary()
	if must(t, err); *write {
		must(t, os.WriteFile(fixture, written, 0o644))
	}
	stored, err := os.ReadFile(fixture)
	if must(t, err); !bytes.Equal(written, stored) {
		t.Error("the format has changed: it needs a new version, which reads this one")
	}
	s := newSites(t, applyAll)
	must(t, s.replicas[0].UnmarshalBinary(stored))
	s.play("A s = u; A n = 2.5; A h = map[f:v] until 50; A set = w; A z = map[m:1.5]; A l = [y z x]; A q = 1; A p = nothing; A x = nothing; A y = [2-1=f h@2]")

	var r replica
	for length := range stored {
		if err := r.UnmarshalBinary(stored[:length]); !errors.Is(err, crdt.ErrMalformed) {
			t.Fatalf("the first %d bytes: %v", length, err)
		}
	}
	if err := new(delta).UnmarshalBinary(stored); !errors.Is(err, crdt.ErrMalformed) {
		t.Errorf("a replica as a delta: %v", err)
	}
	if err := r.UnmarshalBinary(slices.Concat([]byte{2}, stored[1:])); err == nil || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("a later version: %v", err)
	}
}

// Whatever is read can be shown, changed, merged and settled without a panic.
func FuzzUnmarshal(f *testing.F) {
	stored, err := os.ReadFile("testdata/replica-1.bin")
	must(f, err)
	for at := range stored {
		f.Add(slices.Concat(stored[:at], []byte{stored[at] ^ 1}, stored[at+1:]))
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		var r, sound replica
		if must(t, sound.UnmarshalBinary(stored)); r.UnmarshalBinary(p) != nil {
			return
		}
		showAsOracle(r.Value())
		for name, k := range r.Value().All {
			r.Change(1, func(e crdt.Event, s crdt.Keyspace) crdt.Keyspace {
				command := []string{crdt.TypeString: "INCRBY", crdt.TypeHash: "HSET", crdt.TypeSet: "SADD", crdt.TypeScoredSet: "ZINCRBY",
					crdt.TypeList: "LINSERT", crdt.TypeStream: "XADD", crdt.TypeHyperLogLog: "PFADD"}[k.Type()]
				return s.Change(name, run(e, k, command, []string{"1", "1"}))
			})
		}
		_ = sound.Merge(r.State()) // it may be refused
		sound.Settle()
		r.Settle()
		showAsOracle(sound.Value())
		showAsOracle(r.Value())
	})
}
