package replicated

import (
	"fmt"
	"io"
	"strconv"
	"sync/atomic"

	"hyperkv/cluster/group"
	"hyperkv/engine"
)

// counts are what has happened to a state. Safe for concurrent use.
type counts struct{ leads, batches, batchBytes, samples, differences atomic.Uint64 }

func (c *counts) batch(bytes int) {
	c.batches.Add(1)
	c.batchBytes.Add(uint64(bytes))
}

// groupFacts are what the metrics of a replica are read from.
type groupFacts struct {
	group.Status
	*counts
	label string
	lag   uint64
}

var groupMetrics = []struct {
	name, help string
	value      func(*groupFacts) uint64
}{
	{"term", "The Raft term: it grows with each election.", func(g *groupFacts) uint64 { return g.Term }},
	{"has_leader", "Whether a leader is known.", func(g *groupFacts) uint64 { return count(g.Leader != "") }},
	{"leader", "Whether this node leads.", func(g *groupFacts) uint64 { return count(g.Leading) }},
	{"lease", "Whether it may be read without asking a majority.", func(g *groupFacts) uint64 { return count(g.Leased) }},
	{"commit_index", "The last entry that is known to be committed.", func(g *groupFacts) uint64 { return g.Committed }},
	{"apply_index", "The last entry that was applied.", func(g *groupFacts) uint64 { return g.Applied }},
	{"snapshot_index", "The entry of the newest snapshot.", func(g *groupFacts) uint64 { return g.Snapshot }},
	{"lag_entries", "Committed entries that were not applied here.", func(g *groupFacts) uint64 { return g.lag }},
	{"elections_won_total", "Times that this node began to lead.", func(g *groupFacts) uint64 { return g.leads.Load() }},
	{"rebuilds_total", "Times that the replica was loaded again.", func(g *groupFacts) uint64 { return g.Rebuilds }},
	{"batches_total", "Batches that were taken.", func(g *groupFacts) uint64 { return g.batches.Load() }},
	{"batch_bytes_total", "Bytes of these batches.", func(g *groupFacts) uint64 { return g.batchBytes.Load() }},
	{"samples_total", "Samples of the leader's keys that were compared here.", func(g *groupFacts) uint64 { return g.samples.Load() }},
	{"differences_total", "Samples that differed.", func(g *groupFacts) uint64 { return g.differences.Load() }},
}

func count(yes bool) uint64 {
	if yes {
		return 1
	}
	return 0
}

// WriteMetrics writes those of the node and its replicas in the text format of Prometheus.
func (d *Dataset) WriteMetrics(w io.Writer) {
	d.writeSiteMetrics(w)
	s := d.Status()
	own, reachable := s.Reports[s.Self.ID], uint64(0)
	for _, r := range s.Reports {
		reachable += count(r.Reachable)
	}
	single := func(name, help string, value uint64) {
		fmt.Fprintln(w, engine.IntroduceMetric(w, "cluster_"+name, help), value)
	}
	single("serving", "Whether every slot has a leader in reach.", count(s.Serves()))
	single("epoch", "The epoch of the topology.", own.Epoch)
	single("nodes", "Members of the cluster.", uint64(len(s.Reports)))
	single("nodes_reachable", "Members in reach, this one included.", reachable)
	single("copies", "Ready replicas of the shard that has the fewest.", uint64(s.ReadyCopies()))
	single("replication_factor", "Replicas that each shard is to have.", uint64(s.ReplicationFactor(d.o.Config.ReplicationFactor)))
	single("unplaced_replicas", "Replicas for which no node has room, and one for a reshard that waits for room.", uint64(len(s.Waits())))
	followers, lagMillis, imports := 0, int64(0), 0
	if own.Stream != nil {
		followers, lagMillis = len(own.Stream.Followers), own.Stream.LongestLagMillis()
	}
	if s.Topology != nil {
		imports = len(s.ImportLines())
	}
	single("followers", "Servers that follow the cluster through this node.", uint64(followers))
	single("follower_lag_seconds", "The age of the last mark that all of them have acknowledged. It grows on while the stream waits for one that has gone.", uint64(lagMillis/1000))
	single("imports", "Nodes that follow a primary by REPLICAOF.", uint64(imports))
	single("clock_off", "Whether the clock of this node differs from most others.", count(own.ClockOff))
	single("isolation", "Running members with which this node has a broken link, in either direction.", uint64(s.Isolation(s.Self.ID)))
	single("rival_nodes", "Nodes in touch with this one that belong to another cluster of the same name.", uint64(len(s.Rivals)))
	single("proxied_commands_total", "Commands that were handed on to leaders.", d.engine.Totals.HandedOn.Load())
	single("undecided_disconnections_total", "Clients closed because the outcome of a command was not known.", d.engine.Totals.UndecidedClosed.Load())
	single("dropped_messages_total", "Published messages that another node may not have got.", d.courier.dropped.Load())
	var groups []groupFacts
	for number, r := range d.replicas {
		g := groupFacts{r.Status(), new(counts), "meta", s.Lag(s.Self.ID, number)}
		if s.Topology != nil && number < s.Topology.Meta() {
			g.counts, g.label = &d.states[number].counts, strconv.Itoa(number)
		}
		groups = append(groups, g)
	}
	for _, m := range groupMetrics {
		name := engine.IntroduceMetric(w, "group_"+m.name, m.help)
		for i := range groups {
			fmt.Fprintf(w, "%s{group=%q} %d\n", name, groups[i].label, m.value(&groups[i]))
		}
	}
}
