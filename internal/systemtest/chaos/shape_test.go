//go:build linux

package chaos

import (
	"errors"
	"strconv"
	"time"

	"hyperkv/internal/testkit"
)

// Changes of the cluster's shape go on in the background, so the faults that follow strike them on their way.
func init() {
	faults = append(faults,
		fault{"reshard", theServer, func(r *run, nodes []*node) error {
			return r.tell(nodes[0], "CLUSTER", "RESHARD", strconv.Itoa(pick(r.rand, shards-1, shards)))
		}},
		fault{"add-shard", theMajority, addShard},
		// With fewer than three copies a wiped node would lose data, and with more copies than nodes none could leave.
		fault{"replication-factor", theServer, func(r *run, nodes []*node) error {
			return r.tell(nodes[0], "CLUSTER", "SET", "REPLICATION-FACTOR", strconv.Itoa(3+r.rand.IntN(r.nodes-2)))
		}},
		fault{"raise-timeout", theServer, func(_ *run, nodes []*node) error {
			nodes[0].words = append(nodes[0].words, "--cluster-election-timeout", "700")
			nodes[0].repairDisk()
			nodes[0].start()
			return nil
		}},
	)
}

// addShard restarts all members at once with room for one more shard, and asks for that shard.
func addShard(r *run, nodes []*node) (err error) {
	if r.crossSlot {
		return errors.New("a single group cannot be resharded")
	}
	more := strconv.Itoa(shards + 1)
	for _, n := range r.hosts {
		n.words = append(n.words, "--cluster-shards", more)
	}
	r.killAll(nodes...)
	r.heal()
	testkit.Poll(5*time.Second, func() bool {
		_, err = nodes[0].ask("CLUSTER", "RESHARD", more)
		return err == nil
	})
	return err
}
