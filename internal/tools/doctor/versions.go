package doctor

import (
	"context"
	"fmt"
	"strings"

	"hyperkv/engine"
)

// checkVersions compares the server's with those of its peers and of this program.
func checkVersions(_ context.Context, e *exam, f *findings) {
	if e.server == nil {
		f.add(Skipped, "Needs a server that answers.")
		return
	}
	version := e.server.version()
	if e.server.info["hyperkv_version"] != engine.Version {
		f.add(Note, "The server is %s, and this program is %s.", version, engine.Version).
			advise("After an upgrade, restart the server. Otherwise run the doctor of the server's version, whose advice matches the server.")
	}
	compared := 0
	if e.cluster != nil {
		var different []string
		for _, n := range e.cluster.Topology.Nodes {
			if n.Version != e.cluster.Self.Version {
				different = append(different, fmt.Sprintf("%s is %.40s", nodeName(n.ID), n.Version))
			}
		}
		if compared = len(e.cluster.Topology.Nodes) - 1; len(different) > 0 {
			f.add(Warning, "The server is %s, and %s.", version, strings.Join(different, ", ")).
				advise("Finish the rolling upgrade. On each node in turn, stop the server, start the new version, and run \"%s\".", e.clusterCommand("status", "--wait"))
		}
	}
	for _, p := range e.others {
		if p.isNode || p.server == nil {
			continue
		}
		if compared++; p.server.version() != version {
			f.add(Note, "The server is %s, and %s is %s.", version, p.name, p.server.version()).
				advise("Outside of an upgrade or a migration, run the same version on both. docs/reference/replication.md lists the replication formats by version.")
		}
	}
	f.otherwise("The server is %s, like this program%s.", version, andPeers(compared))
}
