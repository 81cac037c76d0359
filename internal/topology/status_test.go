package topology_test

import (
	"testing"

	"hyperkv/internal/topology"
)

func TestNewNodeIsNotFilledBeforeItKnowsItsReplicas(t *testing.T) {
	for _, test := range []struct {
		name   string
		report func(r *topology.Report) // changes the report of each older node
		filled bool
	}{
		{"all nodes have reported", func(*topology.Report) {}, false},
		{"no hello has been answered yet", func(r *topology.Report) { *r = topology.Report{} }, false},
		{"the shards have no leaders", func(r *topology.Report) { r.Usage.KeyspaceBytes, r.Replicas = 0, nil }, false},
		{"there is no room for a replica", func(r *topology.Report) { r.Usage.OverheadBytes = maxMemory / 3 }, true},
	} {
		f := fill(t, 8, 3, "---", 60)
		f.join("new/1", "")
		f.Self.ID, f.ownMemory["new/1"] = "new/1", maxMemory-1
		f.report()
		for id, r := range f.Reports {
			if id != f.Self.ID {
				test.report(&r)
				f.Reports[id] = r
			}
		}
		if err := f.Filled(); (err == nil) != test.filled {
			t.Errorf("%s: got %v, want filled=%v", test.name, err, test.filled)
		}
	}
}

// Replicas are not balanced while a node is down, and a new node must not wait for that.
func TestNewNodeIsFilledWhileAnotherIsDown(t *testing.T) {
	f := fill(t, 8, 3, "---", 60)
	f.join("new/1", "")
	f.Self.ID = "new/1"
	f.report()
	f.Reports[f.Topology.Nodes[0].ID] = topology.Report{Trouble: "connection refused"}
	if err := f.Filled(); err != nil {
		t.Error(err)
	}
}
