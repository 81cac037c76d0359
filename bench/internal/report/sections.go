package report

import (
	"fmt"
	"strings"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/numfmt"
)

func connectionTable(rows []comparison.ConnectionRow, peers comparison.Baseline) table {
	t := table{
		title:  "Memory of silent connections",
		note:   "Growth of the resident set, divided by the connections; medians of the rounds. Each subscription is to a channel of its own.",
		header: []string{"connections", "server", "KiB each", "× best peer", "resident MiB"},
	}
	for _, r := range rows {
		base := comparison.SmallestConnections(r, peers)
		for _, f := range r.Figures {
			t.add(comparison.ConnectionRowName(r), f.Server, fmt.Sprintf("%.1f", f.Bytes/1024), numfmt.Ratio(f.Bytes, base.Bytes),
				fmt.Sprintf("%.1f", comparison.MedianOf(f.Rounds, func(r comparison.ConnectionRound) float64 { return float64(r.After) })/(1<<20)))
		}
	}
	return t
}

func deletionTable(figures []comparison.DeletionFigure) table {
	t := table{
		title: "Deleting large collections",
		note: fmt.Sprintf("One client deletes while others send %d GETs per second in an open loop; their latency counts from the moment a request was due.",
			comparison.DeletionRate),
		header: []string{"collection", "elements", "server", "command", "slowest reply ms", "p99.9 ms", "slowest without ms", "its reply ms"},
		names:  4, split: 6,
	}
	for _, f := range figures {
		t.add(f.Name, numfmt.Count(float64(f.Elements)), f.Server, comparison.DeletionCommand(f), numfmt.Millis(f.Slowest), numfmt.Millis(f.P999), numfmt.Millis(f.Quiet), numfmt.Millis(f.Took))
	}
	return t
}

func idleTable(figures []comparison.IdleCPUFigure) table {
	t := table{
		title: "CPU of idle connections", note: "Medians of the rounds. Each connection has sent one PING.",
		header: []string{"server", "connections", "share of a core"},
	}
	for _, f := range figures {
		t.add(f.Server, numfmt.Thousands(float64(f.Connections)), comparison.IdleShare(f))
	}
	return t
}

func messageTable(cases []comparison.SpeedCase, peers comparison.Baseline) table {
	t := speedTable("Messages", peers, cases)
	t.header[2], t.header[4] = "messages/s", "CPU µs/message"
	t.note = fmt.Sprintf("Medians of the rounds. A message of %d bytes counts once for each client that hears it, and each pattern is that of another client. Latency is that of PUBLISH; "+
		"at a fixed rate, from the moment when a message was due to be published to its arrival. × compares with %s.", comparison.ValueBytes, peers.Name)
	return t
}

func workloadTable(cases []comparison.SpeedCase, peers comparison.Baseline) table {
	t := speedTable("Workloads", peers, cases)
	t.note += fmt.Sprintf(" A transaction counts as one request. Mixed sizes are half GET and half SET of %d to %s bytes on a tenth of the keys, with a TTL of 100 ms or an hour. "+
		"With a replica, CPU is that of both servers, and a run ends when the replica has caught up. "+
		"With default settings HyperKV writes its AOF and the peers write none; the CPU time of their snapshot processes is not counted.",
		comparison.MixedBytesMin, numfmt.Thousands(comparison.MixedBytesMax))
	return t
}

// bestPeerTable names the server that is the 1 of each row, with its version.
func bestPeerTable(c *comparison.Comparison) table {
	t := table{title: "The best peer of each row", header: []string{"case", "fastest", "least CPU or memory"}}
	label := func(server string) string {
		for _, s := range c.Servers {
			if s.Name == server {
				return serverLabel(s)
			}
		}
		return "–"
	}
	peers := comparison.PeersOf(comparison.SubjectOf(c))
	for _, topic := range comparison.Topics(c) {
		for _, row := range topic.Cases {
			if fastest := comparison.Fastest(row, peers); fastest.Server != "" {
				t.add(row.Name, label(fastest.Server), label(comparison.Cheapest(row, peers).Server))
			}
		}
	}
	for _, row := range c.Memory {
		if smallest := comparison.SmallestMemory(row, peers); smallest.Server != "" {
			t.add(row.Name+", "+numfmt.Count(float64(row.Items)), "–", label(smallest.Server))
		}
	}
	return t
}

func serverLabel(s comparison.ServerInfo) string { return strings.TrimSpace(s.Name + " " + s.Version) }

func fullSyncTable(figures []comparison.FullSyncFigure) table {
	t := table{
		title:  "Full sync of one large hash",
		note:   "Each server becomes the replica of Redis; medians of the rounds. The value is what MEMORY USAGE says, and the peak is the growth of the resident set.",
		header: []string{"replica", "fields", "seconds", "CPU seconds", "value MiB", "peak MiB"},
	}
	for _, f := range figures {
		t.add(f.Server, numfmt.Count(float64(f.Fields)), fmt.Sprintf("%.2f", f.Seconds), fmt.Sprintf("%.2f", f.CPU),
			fmt.Sprintf("%.0f", f.ValueBytes/(1<<20)), fmt.Sprintf("%.0f", f.PeakBytes/(1<<20)))
	}
	return t
}
