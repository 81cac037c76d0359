package storage

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

// Two sites have each settled keys alone. The second takes the partitions of the first whole, joins them with the keys
// that it has, and sends those as changes.
func TestSitesReadAhead(t *testing.T) {
	t.Parallel()
	const keys = 3000
	var sites [2]inside
	ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
	for i := range sites {
		_, name := pretend()
		sites[i] = start(t, name, "data_dir="+quickDir(t), fmt.Sprint("site_id=", 1+i), fmt.Sprint("site_port=", ports[i]))
		sites[i].fill(fmt.Sprint("of", i, "-"), keys)
		testkit.Eventually(t, "the changes to be reported", func() bool { return sites[i].fact("crdt_partitions_unsettled") > 0 })
	}
	for _, s := range sites {
		testkit.Eventually(t, "all to be settled", func() bool { return s.fact("crdt_ledger_keys")+s.fact("crdt_partitions_unsettled") == 0 })
	}
	for i, s := range sites {
		s.do("DEBUG DEMOTE", fmt.Sprint("CONFIG SET site_peers ", 2-i, "=127.0.0.1:", ports[1-i]))
	}
	for i, s := range sites {
		s.await("DBSIZE", strconv.Itoa(2*keys))
		if s.fact(loads) < keys || s.fact(blocking) != 0 {
			t.Errorf("site %d: %d loads, %d of them under the turn", 1+i, s.fact(loads), s.fact(blocking))
		}
	}
	testkit.Eventually(t, "a partition that was taken whole", func() bool { return sites[1].fact("crdt_transfers_total") > 0 })
	sites[0].expect("DEBUG DIGEST", sites[1].ask("DEBUG DIGEST"))
}

// startNode starts a cluster of one node with two shards. The second has the keys with the tag {a}, in the slot 15495.
func startNode(t *testing.T) (inside, *backendtest.Memory) {
	disk, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "enable_clustering=yes", "cluster_shards=2", "replication_factor=1",
		fmt.Sprint("cluster_port=", testkit.FreePort(t)))
	s.await("GET {a}", "(nil)")
	s.await("GET {b}", "(nil)")
	return s, disk
}

// beginMove has that slot go to the first shard.
func (s inside) beginMove() { s.await("CLUSTER MOVE 15495 0", "OK") }

func (s inside) awaitMove() {
	testkit.Eventually(s.t, "the move to end", func() bool {
		status, err := topology.DecodeStatus([]byte(testkit.Must(s.t, s, "CLUSTER", "STATUS").Text()))
		return err == nil && status.Topology.Move == nil && status.Topology.Table()[15495] == 0
	})
}

// Keys change when the target has them already, and on disk. So they arrive a second time.
func TestSlotsThatMoveAreReadAhead(t *testing.T) {
	t.Parallel()
	const keys = 3000 // three parcels
	s, disk := startNode(t)
	s.fill("{a}", keys)
	s.do("DEBUG DEMOTE")
	var reads atomic.Int64
	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	disk.BeforeRead(func(table backend.Table, _ backend.Key) {
		if table == backend.Values && reads.Add(1) > keys/2 {
			<-held
		}
	})
	s.beginMove()
	testkit.Eventually(t, "a parcel to have arrived", func() bool { return reads.Load() > keys/2 })
	s.fill("{a}", keys)
	s.do("DEBUG DEMOTE")
	release()
	s.awaitMove()
	if n := s.fact(blocking); n != 0 {
		t.Errorf("%d reads under the turn", n)
	}
	s.read("{a}", 0, keys)
}

func TestMoveReadsNoMoreThanAParcelAhead(t *testing.T) {
	t.Parallel()
	const keys, valueBytes = 32, 300_000
	s, _ := startNode(t)
	for i := range keys {
		s.do(fmt.Sprint("SET {a}", i, " ", strings.Repeat("v", valueBytes)))
	}
	s.do("DEBUG DEMOTE")
	s.do("CONFIG SET maxmemory 5mb")
	if n := s.during(loads, func() { s.beginMove(); s.awaitMove() }); n > keys || s.fact(blocking) != 0 {
		t.Errorf("%d loads of %d values, %d of them under the turn", n, keys, s.fact(blocking))
	}
}
