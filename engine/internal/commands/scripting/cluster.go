package scripting

import (
	"hyperkv/engine"
	"hyperkv/resp"
)

// What a cluster changes for scripts and functions.

// refuseInCluster returns the error for a script whose flags keep it out of a cluster, nil if the script may run.
func refuseInCluster(e *engine.Engine, f flags) error {
	if f&noCluster != 0 && e.Cluster() != nil {
		return resp.Error("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	}
	return nil
}

// takesRepeats reports whether loading the same library again, or deleting a missing one, succeeds. A client of a
// cluster sends such a command to each node, and all nodes have its result from the first.
func (s *shelf) takesRepeats() bool { return s.keeper.engine.Cluster() != nil }
