package server

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// These commands change how many shards and replicas a cluster has. Either can give a node more data to hold, so both are
// refused without FORCE if that data would not fit into max_memory.

// CLUSTER RESHARD shards [FORCE]
func clusterReshard(r *request, t *topology.Topology) error {
	return reshape(r.words, func(shards int) error { return t.Reshard(shards, r.engine.Cluster().Status().Reports) })
}

// CLUSTER SET REPLICATION-FACTOR copies [FORCE]
// CLUSTER SET FEATURE-LEVEL HOLD | AUTO
func clusterSet(r *request, t *topology.Topology) error {
	switch strings.ToLower(strings.ReplaceAll(r.words[0], "_", "-")) {
	case "replication-factor":
		return reshape(r.words[1:], func(copies int) error {
			params := r.engine.Params
			if needed := params.Int("min-replicas-to-write"); 0 < copies && copies < t.Rules.Replicas && int64(copies) <= needed && params.Int("min-replicas-max-lag") > 0 {
				return fmt.Errorf("min-replicas-to-write is %d, so all writes would get NOREPLICAS: lower that setting first", needed)
			}
			return t.SetReplicationFactor(copies)
		})
	case "feature-level":
		mode := strings.ToLower(strings.Join(r.words[1:], " "))
		if mode != "hold" && mode != "auto" {
			return errors.New("the feature level can be set to hold or auto")
		}
		t.HoldLevel(mode == "hold")
		return nil
	}
	return fmt.Errorf("there is no cluster setting %.32q: only replication-factor and feature-level can be set", r.words[0])
}

// reshape calls change with the number that is the only word.
func reshape(words []string, change func(number int) error) error {
	if len(words) > 1 {
		return resp.ErrSyntax
	}
	number, err := strconv.Atoi(words[0])
	if err != nil {
		return resp.ErrNotInteger
	}
	return change(number)
}
