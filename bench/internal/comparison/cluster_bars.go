package comparison

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"hyperkv/bench/internal/numfmt"
)

// What a cluster is to reach.
const (
	clusterSetCPUMax      = 1.0 // times that of a Redis Cluster with as many copies and logs
	unloggedSetCPUMax     = 1.5 // times that of the best peer's cluster with two copies and no log
	forwardedSetCPUMax    = 2.0 // times that of SETs that are sent to their leaders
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
		forwarded := c
		forwarded.Name += ", forwarded"
		bars = append(bars,
			judgeClusterCPU(c, ownCluster, likeRedisCluster, clusterSetCPUMax),
			judgeClusterCPU(c, ownCluster, PeerClusters(WithoutLog), unloggedSetCPUMax),
			judgeClusterCPU(forwarded, ownForwarded, Only(ownCluster), forwardedSetCPUMax))
	}
	for _, c := range f.Get {
		bars = append(bars, judgeClusterCPU(c, ownCluster, Only(OwnSingle), clusterGetCPUMax))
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

// PeerClusters is the baseline of the peers' clusters of one kind: withLog or WithoutLog.
func PeerClusters(kind string) Baseline {
	return Baseline{BestPeer + "'s" + kind, func(server string) bool { return strings.HasSuffix(server, kind) }}
}

// likeRedisCluster is the baseline of a cluster's writes.
var likeRedisCluster = Baseline{"Redis" + withLog, func(server string) bool {
	return strings.HasPrefix(server, "Redis") && strings.HasSuffix(server, withLog)
}}

func judgeClusterCPU(c SpeedCase, subject string, base Baseline, factor float64) Bar {
	b := Bar{Measure: "cluster, " + c.Name + ": CPU of all nodes per operation", Target: fmt.Sprintf("≤ %.1f × %s", factor, base.Name), Measured: "–", Verdict: NotMeasured}
	if own, other := FigureOf(c, subject), Cheapest(c, base); own != nil && own.ServerMicros > 0 && other.ServerMicros > 0 {
		b.Measured = fmt.Sprintf("%s (%.2f ÷ %.2f µs)", numfmt.Ratio(own.ServerMicros, other.ServerMicros), own.ServerMicros, other.ServerMicros)
		b.Verdict = verdict(own.ServerMicros <= factor*other.ServerMicros)
	}
	return b
}

func judgeSynced(c SpeedCase) Bar {
	b := Bar{Measure: "cluster, " + c.Name + SpeedMeasure, Target: fmt.Sprintf("≥ %d × etcd", clusterSyncSpeedMin), Measured: "–", Verdict: NotMeasured}
	if own, etcd := FigureOf(c, ownCluster), FigureOf(c, EtcdCluster); own != nil && etcd != nil && etcd.Rate > 0 {
		b.Measured = fmt.Sprintf("%s (%s ÷ %s per second)", numfmt.Ratio(own.Rate, etcd.Rate), numfmt.Thousands(own.Rate), numfmt.Thousands(etcd.Rate))
		b.Verdict = verdict(own.Rate >= clusterSyncSpeedMin*etcd.Rate)
	}
	return b
}

func judgeIdleNodes(nodes []IdleFigure) Bar {
	most := 0.0
	for _, n := range nodes {
		most = max(most, Median(n.Rounds))
	}
	return Bar{
		Measure: fmt.Sprintf("cluster, idle with %d shards: CPU of the busiest node", IdleShards), Target: "≤ " + numfmt.Percent(idleShareMax) + " of a core",
		Measured: fmt.Sprintf("%.2f %%", most*100), Verdict: verdict(most <= idleShareMax),
	}
}

func judgeKills(row PauseRow) Bar {
	b := Bar{
		Measure: "cluster, " + row.Name + ": pause", Target: fmt.Sprintf("p99 < %d ms over %d kills", killPauseMillisMax, KillsJudged),
		Measured: fmt.Sprintf("%.0f ms over %d", PausePercentile(row, 99), len(row.Pauses)), Verdict: verdict(PausePercentile(row, 99) < killPauseMillisMax),
	}
	if b.Verdict == Pass && len(row.Pauses) < KillsJudged {
		b.Verdict = NotMeasured
	}
	return b
}

func judgeHandovers(row PauseRow) Bar {
	_, failures := PauseTotals(row)
	return Bar{
		Measure: "cluster, " + row.Name + ": longest pause", Target: fmt.Sprintf("< %d ms, and no failed write", plannedPauseMillisMax),
		Measured: fmt.Sprintf("%.1f ms, failed: %s", PausePercentile(row, 100), FailureText(failures)),
		Verdict:  verdict(len(failures) == 0 && PausePercentile(row, 100) < plannedPauseMillisMax),
	}
}

// FailureText lists failed writes by cause, or says "none".
func FailureText(failures map[string]int) string {
	if len(failures) == 0 {
		return "none"
	}
	var parts []string
	for _, cause := range slices.Sorted(maps.Keys(failures)) {
		parts = append(parts, fmt.Sprintf("%d × %s", failures[cause], cause))
	}
	return strings.Join(parts, ", ")
}
