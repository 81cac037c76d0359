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
	return reshape(r, t, r.words, t.Reshard)
}

// CLUSTER SET REPLICATION-FACTOR copies [FORCE]
func clusterSet(r *request, t *topology.Topology) error {
	if !strings.EqualFold(strings.ReplaceAll(r.words[0], "_", "-"), "replication-factor") {
		return fmt.Errorf("there is no cluster setting %.32q: only replication-factor can be set", r.words[0])
	}
	return reshape(r, t, r.words[1:], func(copies int, _ map[string]topology.Report) error { return t.SetReplicationFactor(copies) })
}

// reshape reads the words "number [FORCE]", and calls change, which alters t.
func reshape(r *request, t *topology.Topology, words []string, change func(number int, reports map[string]topology.Report) error) error {
	force := len(words) > 1
	if force && (len(words) > 2 || !strings.EqualFold(words[1], "FORCE")) {
		return resp.ErrSyntax
	}
	number, err := strconv.Atoi(words[0])
	if err != nil {
		return resp.ErrNotInteger
	}
	before, reports := t.Next(), r.engine.Cluster().Status().Reports
	if err := change(number, reports); err != nil || force {
		return err
	}
	return topology.CheckMemory(before, t, reports)
}
