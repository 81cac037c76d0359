package bench

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// What a cluster is to reach.
const (
	clusterSetCPUMax      = 1.5 // times that of Redis' primaries and replicas
	clusterGetCPUMax      = 1.1 // times that of a single HyperKV
	clusterSyncSpeedMin   = 10  // times that of etcd
	idleShareMax          = 0.03
	killPauseMillisMax    = 1500
	plannedPauseMillisMax = 100

	// KillsJudged is how many kills it takes to reach their bar. Fewer can only miss it.
	KillsJudged = 50
)

// judge has bars for the sections that were run.
func (f ClusterFigures) judge() (bars []Bar) {
	for _, c := range f.Set {
		bars = append(bars, judgeClusterCPU(c, reference+withoutLog, clusterSetCPUMax), judgeClusterCPU(c, reference+withLog, clusterSetCPUMax))
	}
	for _, c := range f.Get {
		bars = append(bars, judgeClusterCPU(c, ownSingle, clusterGetCPUMax))
	}
	for _, c := range f.Sync {
		bars = append(bars, judgeSynced(c))
	}
	if len(f.Idle) > 0 {
		bars = append(bars, judgeIdleNodes(f.Idle))
	}
	for _, row := range f.Killed {
		bars = append(bars, judgeKills(row))
	}
	for _, row := range f.Planned {
		bars = append(bars, judgeHandovers(row))
	}
	return bars
}

func judgeClusterCPU(c SpeedCase, base string, factor float64) Bar {
	b := Bar{Measure: "cluster, " + c.Name + ": CPU of all nodes per operation", Target: fmt.Sprintf("≤ %.1f × %s", factor, base), Measured: "–", Verdict: NotMeasured}
	if own, other := c.figure(ownCluster), c.figure(base); own != nil && other != nil && own.ServerMicros > 0 && other.ServerMicros > 0 {
		b.Measured = fmt.Sprintf("%s (%.2f ÷ %.2f µs)", ratio(own.ServerMicros, other.ServerMicros), own.ServerMicros, other.ServerMicros)
		b.Verdict = verdict(own.ServerMicros <= factor*other.ServerMicros)
	}
	return b
}

func judgeSynced(c SpeedCase) Bar {
	b := Bar{Measure: "cluster, " + c.Name + speedMeasure, Target: fmt.Sprintf("≥ %d × etcd", clusterSyncSpeedMin), Measured: "–", Verdict: NotMeasured}
	if own, etcd := c.figure(ownCluster), c.figure(etcdCluster); own != nil && etcd != nil && etcd.Rate > 0 {
		b.Measured = fmt.Sprintf("%s (%s ÷ %s per second)", ratio(own.Rate, etcd.Rate), thousands(own.Rate), thousands(etcd.Rate))
		b.Verdict = verdict(own.Rate >= clusterSyncSpeedMin*etcd.Rate)
	}
	return b
}

func judgeIdleNodes(nodes []IdleFigure) Bar {
	most := 0.0
	for _, n := range nodes {
		most = max(most, median(n.Rounds))
	}
	return Bar{
		Measure: fmt.Sprintf("cluster, idle with %d shards: CPU of the busiest node", idleShards), Target: "≤ " + percent(idleShareMax) + " of a core",
		Measured: fmt.Sprintf("%.2f %%", most*100), Verdict: verdict(most <= idleShareMax),
	}
}

func judgeKills(row PauseRow) Bar {
	b := Bar{
		Measure: "cluster, " + row.Name + ": pause", Target: fmt.Sprintf("p99 < %d ms over %d kills", killPauseMillisMax, KillsJudged),
		Measured: fmt.Sprintf("%.0f ms over %d", row.percentile(99), len(row.Pauses)), Verdict: verdict(row.percentile(99) < killPauseMillisMax),
	}
	if b.Verdict == Pass && len(row.Pauses) < KillsJudged {
		b.Verdict = NotMeasured
	}
	return b
}

func judgeHandovers(row PauseRow) Bar {
	_, failures := row.totals()
	return Bar{
		Measure: "cluster, " + row.Name + ": longest pause", Target: fmt.Sprintf("< %d ms, and no failed write", plannedPauseMillisMax),
		Measured: fmt.Sprintf("%.1f ms, failed: %s", row.percentile(100), failureText(failures)),
		Verdict:  verdict(len(failures) == 0 && row.percentile(100) < plannedPauseMillisMax),
	}
}

func failureText(failures map[string]int) string {
	if len(failures) == 0 {
		return "none"
	}
	var parts []string
	for _, cause := range slices.Sorted(maps.Keys(failures)) {
		parts = append(parts, fmt.Sprintf("%d × %s", failures[cause], cause))
	}
	return strings.Join(parts, ", ")
}

func (f ClusterFigures) tables() []table {
	set := speedTable("Cluster: writes", reference+withoutLog, f.Set)
	set.note += " HyperKV is three nodes with GOMAXPROCS 1 and default settings: three copies, a log with everysec, snapshots, and a reply once a majority has the write. " +
		"A peer is three primaries with one replica each: two copies, no snapshots, and a reply before the replica has the write; " +
		"all six run with appendonly no, or with appendonly yes, appendfsync everysec and no rewrites. " +
		"The connections are divided among the leaders. CPU is that of all processes, until they have come to rest."
	get := speedTable("Cluster: linearizable reads", ownSingle, f.Get)
	get.note += " All processes have GOMAXPROCS 1 and default settings. CPU is that of all three nodes, also where one of them leads every group."
	synced := speedTable("Cluster: writes that replicas sync", etcdCluster, f.Sync)
	synced.note += " Three processes with GOMAXPROCS 1 on one disk, empty at first. HyperKV has aof_fsync_policy always."
	if f.EtcdVersion != "" {
		synced.note += " etcd " + f.EtcdVersion + " has its default settings, and its leader gets gRPC's Put with as many requests in flight, on few connections, which suits it better. " +
			"A Put costs the generator more than a SET, on the same cores: compare CPU per request too."
	}
	tables := []table{set, get, synced, idleNodeTable(f.Idle), pauseTable(slices.Concat(f.Killed, f.Planned))}
	return slices.DeleteFunc(tables, func(t table) bool { return len(t.rows) == 0 })
}

func idleNodeTable(nodes []IdleFigure) table {
	t := table{
		title: fmt.Sprintf("Cluster: idle with %d shards", idleShards), note: "Medians of the rounds, on one cluster without keys or clients.",
		header: []string{"node", "% of a core"},
	}
	for _, n := range nodes {
		t.add(n.Node, fmt.Sprintf("%.2f", median(n.Rounds)*100))
	}
	return t
}

func pauseTable(rows []PauseRow) table {
	t := table{
		title: "Cluster: pauses of a client that writes 1,000 times a second",
		note: fmt.Sprintf("A cluster client writes to all groups of a cluster that holds at most %s keys, and repeats each write until it is acknowledged. ", thousands(writerKeys)) +
			"The pause of an event is the longest time from when a write was due until then. " +
			"A write counts as failed if it got an error other than MOVED, or lost its connection, on the way.",
		header: []string{"event", "times", "median ms", "p99 ms", "longest ms", "writes", "failed"},
	}
	for _, r := range rows {
		writes, failures := r.totals()
		t.add(r.Name, strconv.Itoa(len(r.Pauses)), oneDecimal(r.percentile(50)), oneDecimal(r.percentile(99)), oneDecimal(r.percentile(100)),
			thousands(float64(writes)), failureText(failures))
	}
	return t
}
