package server_test

import (
	"bytes"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// An upgradedCluster knows only its feature level.
type upgradedCluster struct{ engine.Cluster }

func (upgradedCluster) Status() *topology.Status {
	return &topology.Status{Topology: &topology.Topology{Level: topology.Level}}
}

func TestANodeWithABackendFollowsTheLimitsOfItsCluster(t *testing.T) {
	cfg, err := config.FromMap(map[string]string{"storage_backend": "lmdb", "enable_clustering": "yes"})
	if err != nil {
		t.Fatal(err)
	}
	node, err := engine.New(engine.Options{Config: cfg, Families: embedded.Families(), Cluster: upgradedCluster{}, ClusterShards: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	scratch, err := node.NewScratch(embedded.Families())
	if err != nil {
		t.Fatal(err)
	}
	defer scratch.Close()
	for _, e := range []*engine.Engine{node, scratch.Engine()} { // as they adopt a topology
		if err := e.Params.Set([]config.Pair{{Name: "database_limits", Value: "db=2 maxmemory=1mb db=3 maxops=5"}}); err != nil {
			t.Error(err)
		}
		if err := e.Accounts.Define("shop", "on db=1 maxmemory=1mb"); err != nil || len(e.Tenants()) != 3 {
			t.Error(e.Tenants(), err)
		}
	}
	for line, want := range map[string]string{
		"ACL SETUSER shop off":                                   "+OK",
		"ACL SETUSER shop maxmemory=2mb":                         "storage_backend",
		"CONFIG SET database-limits db=2 maxmemory=1mb maxops=9": "+OK",
		"CONFIG SET database-limits db=4 maxmemory=1mb":          "storage_backend",
	} {
		change := engine.SharedChange{Commands: [][][]byte{bytes.SplitN([]byte(line), []byte(" "), 4)}}
		scratch.RunChange(&change)
		if got := string(change.Replies[0]); !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
}
