package report

import (
	"fmt"
	"slices"
	"strconv"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

func clusterTables(f comparison.ClusterFigures) []table {
	set := speedTable("Cluster: writes", comparison.PeerClusters(comparison.WithoutLog), f.Set)
	set.note += " HyperKV is three nodes with GOMAXPROCS 1 and default settings: three copies, a log with everysec, snapshots, and a reply once a majority has the write. " +
		"A peer is three primaries without snapshots, which reply before a replica has the write: with one replica each and appendonly no, " +
		"or with two replicas each, and appendonly yes, appendfsync everysec and no rewrites on all nine. " +
		"The connections are divided among the leaders; in the forwarded row all go to one node, as standalone clients. CPU is that of all processes, until they have come to rest."
	get := speedTable("Cluster: linearizable reads", comparison.Only(comparison.OwnSingle), f.Get)
	get.note += " All processes have GOMAXPROCS 1 and default settings. CPU is that of all three nodes, also where one of them leads every group."
	synced := speedTable("Cluster: writes that replicas sync", comparison.Only(comparison.EtcdCluster), f.Sync)
	synced.note += " Three processes with GOMAXPROCS 1 on one disk, empty at first. HyperKV has aof_fsync_policy always."
	if f.EtcdVersion != "" {
		synced.note += " etcd " + f.EtcdVersion + " has its default settings, and its leader gets gRPC's Put with as many requests in flight, on few connections, which suits it better. " +
			"A Put costs the generator more than a SET, on the same cores: compare CPU per request too."
	}
	tables := []table{set, get, synced, idleNodeTable(f.Idle), pauseTable(slices.Concat(f.Killed, f.Planned))}
	return slices.DeleteFunc(tables, func(t table) bool { return len(t.rows) == 0 })
}

func idleNodeTable(nodes []comparison.IdleFigure) table {
	t := table{
		title: fmt.Sprintf("Cluster: idle with %d shards", comparison.IdleShards), note: "Medians of the rounds, on one cluster without keys or clients.",
		header: []string{"node", "% of a core"},
	}
	for _, n := range nodes {
		t.add(n.Node, fmt.Sprintf("%.2f", comparison.Median(n.Rounds)*100))
	}
	return t
}

func pauseTable(rows []comparison.PauseRow) table {
	t := table{
		title: "Cluster: pauses of a client that writes 1,000 times a second",
		note: fmt.Sprintf("A cluster client writes to all groups of a cluster that holds at most %s keys, and repeats each write until it is acknowledged. ", numfmt.Thousands(generator.WriterKeys)) +
			"The pause of an event is the longest time from when a write was due until then. " +
			"A write counts as failed if it got an error other than MOVED, or lost its connection, on the way.",
		header: []string{"event", "times", "median ms", "p99 ms", "longest ms", "writes", "failed"},
	}
	for _, r := range rows {
		writes, failures := comparison.PauseTotals(r)
		t.add(r.Name, strconv.Itoa(len(r.Pauses)), oneDecimal(comparison.PausePercentile(r, 50)), oneDecimal(comparison.PausePercentile(r, 99)), oneDecimal(comparison.PausePercentile(r, 100)),
			numfmt.Thousands(float64(writes)), comparison.FailureText(failures))
	}
	return t
}
