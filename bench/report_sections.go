package bench

import (
	"fmt"
	"strings"

	"hyperkv/bench/internal/numfmt"
)

func connectionTable(rows []ConnectionRow, peers baseline) table {
	t := table{
		title:  "Memory of silent connections",
		note:   "Growth of the resident set, divided by the connections; medians of the rounds. Each subscription is to a channel of its own.",
		header: []string{"connections", "server", "KiB each", "× best peer", "resident MiB"},
	}
	for _, r := range rows {
		base := smallestConnections(r, peers)
		for _, f := range r.Figures {
			t.add(connectionRowName(r), f.Server, fmt.Sprintf("%.1f", f.Bytes/1024), numfmt.Ratio(f.Bytes, base.Bytes),
				fmt.Sprintf("%.1f", medianOf(f.Rounds, func(r ConnectionRound) float64 { return float64(r.After) })/(1<<20)))
		}
	}
	return t
}

func deletionTable(figures []DeletionFigure) table {
	t := table{
		title: "Deleting large collections",
		note: fmt.Sprintf("One client deletes while others send %d GETs per second in an open loop; their latency counts from the moment a request was due.",
			deletionRate),
		header: []string{"collection", "elements", "server", "command", "slowest reply ms", "p99.9 ms", "slowest without ms", "its reply ms"},
		names:  4, split: 6,
	}
	for _, f := range figures {
		t.add(f.Name, numfmt.Count(float64(f.Elements)), f.Server, deletionCommand(f), numfmt.Millis(f.Slowest), numfmt.Millis(f.P999), numfmt.Millis(f.Quiet), numfmt.Millis(f.Took))
	}
	return t
}

func idleTable(figures []IdleCPUFigure) table {
	t := table{
		title: "CPU of idle connections", note: "Medians of the rounds. Each connection has sent one PING.",
		header: []string{"server", "connections", "share of a core"},
	}
	for _, f := range figures {
		t.add(f.Server, numfmt.Thousands(float64(f.Connections)), idleShare(f))
	}
	return t
}

func messageTable(cases []SpeedCase, peers baseline) table {
	t := speedTable("Messages", peers, cases)
	t.header[2], t.header[4] = "messages/s", "CPU µs/message"
	t.note = fmt.Sprintf("Medians of the rounds. A message of %d bytes counts once for each client that hears it, and each pattern is that of another client. Latency is that of PUBLISH; "+
		"at a fixed rate, from the moment when a message was due to be published to its arrival. × compares with %s.", valueBytes, peers.Name)
	return t
}

func workloadTable(cases []SpeedCase, peers baseline) table {
	t := speedTable("Workloads", peers, cases)
	t.note += fmt.Sprintf(" A transaction counts as one request. Mixed sizes are half GET and half SET of %d to %s bytes on a tenth of the keys, with a TTL of 100 ms or an hour. "+
		"With a replica, CPU is that of both servers, and a run ends when the replica has caught up. "+
		"With default settings HyperKV writes its AOF and the peers write none; the CPU time of their snapshot processes is not counted.",
		mixedBytesMin, numfmt.Thousands(mixedBytesMax))
	return t
}

// bestPeerTable names the server that is the 1 of each row, with its version.
func bestPeerTable(c *Comparison) table {
	t := table{title: "The best peer of each row", header: []string{"case", "fastest", "least CPU or memory"}}
	label := func(server string) string {
		for _, s := range c.Servers {
			if s.Name == server {
				return serverLabel(s)
			}
		}
		return "–"
	}
	peers := peersOf(subjectOf(c))
	for _, topic := range topics(c) {
		for _, row := range topic.Cases {
			if fastest := fastest(row, peers); fastest.Server != "" {
				t.add(row.Name, label(fastest.Server), label(cheapest(row, peers).Server))
			}
		}
	}
	for _, row := range c.Memory {
		if smallest := smallestMemory(row, peers); smallest.Server != "" {
			t.add(row.Name+", "+numfmt.Count(float64(row.Items)), "–", label(smallest.Server))
		}
	}
	return t
}

func serverLabel(s ServerInfo) string { return strings.TrimSpace(s.Name + " " + s.Version) }
