package replicated

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"hyperkv/internal/fileguard"
	"hyperkv/internal/topology"
)

func TestTopologyFilesAfterACrash(t *testing.T) {
	f := &files{dir: t.TempDir()}
	f.disk = fileguard.New(fileguard.Options{Roots: []string{f.dir}, Owns: isNodeFile, Witness: func() error { return nil }})
	succeed(t, f.disk.Adopt())
	top := topology.Found("id", topology.Rules{Shards: 1, Replicas: 1, Databases: 1, ElectionMillis: 300}, []topology.Node{{ID: "a/1"}})
	top.Level, top.Shared = topology.LevelDeltas, entries{"library/large": make([]byte, 4000)}
	reads := func(want *topology.Topology) {
		t.Helper()
		if got, err := f.readTopology(); err != nil || !bytes.Equal(got.Encode(), want.Encode()) {
			t.Fatalf("epoch %d: %v, %v", want.Epoch, got, err)
		}
	}
	var before *topology.Topology
	change := func() (changes []byte) {
		before, top = top, top.Next()
		top.Shared[fmt.Sprint("user/", top.Epoch)] = []byte("on")
		succeed(t, f.writeTopology(top))
		reads(top)
		changes, _ = os.ReadFile(f.path(changesFile))
		return changes
	}
	for range 50 {
		if changes := change(); len(changes) > 2*len(top.Encode()) {
			t.Fatalf("the changes have grown to %d bytes", len(changes))
		}
	}
	f.kept = keptTopology{} // as after a restart
	change()
	one, two := change(), change()
	if found := f.disk.Scan(); len(one) == 0 || found.Foreign != nil || len(found.Damaged)+len(found.Missing) > 0 {
		t.Fatalf("%q, %+v", one, found)
	}
	put := func(name string, text []byte) { succeed(t, os.WriteFile(f.path(name), text, 0o600)) }
	for end := len(one); end < len(two)-1; end += 37 {
		put(changesFile, two[:end])
		reads(before)
	}
	put(changesFile, two[1:])
	if _, err := f.readTopology(); err == nil {
		t.Error("damage before the last line is passed over")
	}
	put(changesFile, two)
	put(topologyFile, top.Next().Encode())
	reads(top.Next())
}
