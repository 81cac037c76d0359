package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/topology"
)

// restartWithRoom restarts all nodes at once, with room for more shards.
func (s story) restartWithRoom(shards int) {
	s.Helper()
	for node := range s.Nodes {
		s.Kill(s, node)
	}
	for node := range s.Nodes {
		s.Start(s, node, "--cluster-shards", fmt.Sprint(shards))
	}
	s.Settle(s)
}

// The added shard has the spare log number, and the meta group has the log number of that shard's position.
func TestRescueAfterAReshard(t *testing.T) {
	tell(t, 3, rescueFlags+" --cluster-shards 1", func(s story) {
		s.restartWithRoom(2)
		s.client(a).fill("key", 500, "v")
		s.operate(a, "reshard 2")
		if _, err := s.client(a).Do("FUNCTION", "LOAD", movedLibrary); err != nil {
			s.Fatal(err)
		}
		s.lead(c, "")
		awaitEqualLogs(s)
		if shard := s.Settle(s).Topology.Table()[slot.Of([]byte(k3))]; shard != 1 {
			s.Fatalf("key %s is in shard %d", k3, shard)
		}
		s.Kill(s, a)
		s.client(c).expect("SET "+k3+" lost", "OK")
		wantLost := keysAndLibraries(t, gathered(t, s.Nodes[c]))
		s.Kill(s, b)
		s.Kill(s, c)
		runsPartial(t, "backup "+s.Dir(a)+" "+filepath.Join(t.TempDir(), "backup")+" --partial", "500 keys", "unconfirmed slots: 0-16383")

		s.Start(s, a)
		s.operate(a, "recover --lost b,c --yes")
		x := s.client(a)
		x.expectKeys("key", 500)
		x.expect("SET "+k3+" new;WAIT 1 50;MULTI;WAIT 1 0;EXEC", "OK; 0; OK; QUEUED; [0]")

		// A lost node has the only copy of a write, also after it was told to stop, and started once more.
		for _, exitCode := range []int{0, 1} {
			_ = s.Launch(s, c) // it may end before it answers
			s.ends(c, exitCode, "a recovery has given this node up")
		}
		expectData(t, "the export of the lost node", exported(t, s.Dir(c)), wantLost)
		systemtest.Contains(t, systemtest.Succeeds(t, "check", s.Dir(c)), "group 1: ", "group meta: ", "3 nodes")

		if err := os.RemoveAll(s.Dir(b)); err != nil {
			s.Fatal(err)
		}
		s.Start(s, b, "--cluster-shards", "0")
		s.Await(s, "two copies", func(st *topology.Status) bool { return st.ReadyCopies() == 2 })
		x.expect("INCR n;WAIT 1 60000", "1; 1")
		s.agree(a, b)
	})
}

// Node b is lost first, so each commit needs the survivor, and no key may be lost wherever the reshard is cut off.
func TestReshardGoesOnAfterARecovery(t *testing.T) {
	const keys = 3000
	tell(t, 3, rescueFlags, func(s story) {
		s.lead(c, "")
		s.Kill(s, b)
		x := s.client(c)
		x.fill("key", keys, "v")
		x.expect("CLUSTER RESHARD 3", "OK")
		s.Await(s, "the first slots to move", func(st *topology.Status) bool { return st.Topology.Handovers > 0 })
		s.loseAllBut(a)
		s.Log(s.operate(a, "recover --lost b,c --yes"))
		s.Await(s, "the end of the reshard", func(st *topology.Status) bool {
			return st.Topology.Resharding == 0 && st.Topology.ShardsInUse() == 3
		})
		s.client(a).expectKeys("key", keys)
	})
}
