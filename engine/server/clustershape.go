package server

import (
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
func clusterSet(r *request, t *topology.Topology) error {
	if !strings.EqualFold(strings.ReplaceAll(r.words[0], "_", "-"), "replication-factor") {
		return fmt.Errorf("there is no cluster setting %.32q: only replication-factor can be set", r.words[0])
	}
	return reshape(r.words[1:], t.SetReplicationFactor)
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
