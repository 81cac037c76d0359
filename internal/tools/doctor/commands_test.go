package doctor

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/topology"
)

// The advice to remove a node has a whole command on one line, for the server that was asked and the node that is gone.
func TestAdviceHasWholeCommands(t *testing.T) {
	nodes := []topology.Node{{ID: "a/1"}, {ID: "b/1"}, {ID: "b/2"}, {ID: "c/1"}}
	e := &exam{Options: Options{Flags: []string{"--host", "db1", "--cacert", "/etc/the  CAs/of the cluster, and a name longer than a line of the report.pem"}}}
	e.cluster = &topology.Status{Leaders: []string{"a/1"}, Topology: &topology.Topology{Nodes: nodes, Groups: make([]topology.Group, 1)}, Reports: map[string]topology.Report{"a/1": {Reachable: true}, "b/2": {Reachable: true}}}
	var f findings
	checkCluster(e, &f)
	var lines []string
	for _, found := range f.all {
		lines = append(lines, wrap("-> ", found.Advice)...)
	}
	for _, node := range []string{"b/1", "c"} {
		want := `"hyperkv cluster remove ` + node + ` --host db1 --cacert '` + e.Flags[3] + `'"`
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, want) }) {
			t.Errorf("no line has %s:\n%s", want, strings.Join(lines, "\n"))
		}
	}
}
