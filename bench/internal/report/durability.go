package report

import (
	"fmt"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/numfmt"
)

// durabilityTables are the tables of the log, of snapshots, and of starts with data.
func durabilityTables(d *comparison.Durability, peers comparison.Baseline) []table {
	var tables []table
	if len(d.Log) > 0 {
		t := speedTable("Writes with a log", peers, d.Log)
		t.note += " Snapshots and rewriting the log are off; values are random bytes. The rows with a number of shards have fsync everysec, and share one run of each peer."
		tables = append(tables, t)
	}
	if len(d.Snapshots) > 0 {
		tables = append(tables, snapshotTable(d), snapshotRoomTable(d, peers))
	}
	if len(d.Recovery) > 0 {
		tables = append(tables, recoveryTable(d, peers))
	}
	return tables
}

func snapshotTable(d *comparison.Durability) table {
	t := table{
		title: fmt.Sprintf("What clients notice of snapshots of %s keys", numfmt.Count(float64(d.Keys))),
		note: "GETs in an open loop, at half of what the server reaches in a closed one, while BGSAVE runs again and again; " +
			"latency counts from the moment a request was due. Medians of the rounds.",
		header: []string{"server", "offered/s", "p99.9 ms", "without ms", "×", "slowest ms", "without ms", "snapshot s"},
	}
	for _, f := range d.Snapshots {
		t.add(f.Server, numfmt.Thousands(f.Offered), numfmt.Millis(f.Beside), numfmt.Millis(f.Quiet), numfmt.Ratio(f.Beside, f.Quiet),
			numfmt.Millis(comparison.MedianOf(f.Rounds, func(r comparison.SnapshotRound) float64 { return r.Beside.Latency.Max })),
			numfmt.Millis(comparison.MedianOf(f.Rounds, func(r comparison.SnapshotRound) float64 { return r.Quiet.Latency.Max })), seconds(f.Seconds))
	}
	return t
}

func snapshotRoomTable(d *comparison.Durability, peers comparison.Baseline) table {
	t := table{
		title: fmt.Sprintf("Room and time that snapshots of %s keys take", numfmt.Count(float64(d.Keys))),
		note: fmt.Sprintf("Keys of %d bytes with %d random bytes each. Memory is what all processes of the server have resident, shared pages counted once (Pss), "+
			"at its highest during a snapshot under the same load, over that before. Loading is from the start of the process to the first PONG, from the page cache; CPU is that of all its threads until then. "+
			"× compares with %s.", comparison.KeyBytes, comparison.ValueBytes, peers.Name),
		header: []string{"server", "memory before MB", "meanwhile", "size MB", "×", "uncompressed MB", "×", "loading keys/s", "×", "CPU s"},
		names:  1, split: 7,
	}
	best := comparison.BestSnapshots(d, peers)
	for _, f := range d.Snapshots {
		before, growth := "–", "–"
		if comparison.Weighed(f) {
			before = megabytes(comparison.MedianOf(f.Rounds, func(r comparison.SnapshotRound) float64 { return float64(r.Before) }))
			growth = numfmt.SignedPercent(f.Growth)
		}
		t.add(f.Server, before, growth, megabytes(f.Bytes), numfmt.Ratio(f.Bytes, best.Size.Bytes), megabytes(f.Plain), numfmt.Ratio(f.Plain, best.Plain.Plain),
			numfmt.Thousands(f.Load), numfmt.Ratio(f.Load, best.Load.Load), seconds(comparison.MedianOf(f.Rounds, func(r comparison.SnapshotRound) float64 { return r.LoadCPU })))
	}
	return t
}

func recoveryTable(d *comparison.Durability, peers comparison.Baseline) table {
	t := table{
		title: fmt.Sprintf("Starts on a log of %s SETs, and after kill -9", numfmt.Count(float64(d.Keys))),
		note: fmt.Sprintf("From the start of the process to the first PONG, and its CPU time until then; medians of the rounds. After kill -9, once: a log of SETs with %d random bytes. "+
			"The size is that of what was written, without reserved room. × compares with %s.", comparison.CrashValueBytes, peers.Name),
		header: []string{"server", "log MB", "operations/s", "×", "CPU s", "log at kill -9 MB", "operations in it", "s to PONG"},
	}
	base := comparison.FastestRecovery(d, peers)
	for _, f := range d.Recovery {
		t.add(f.Server, megabytes(comparison.MedianOf(f.Rounds, func(r comparison.RecoveryRound) float64 { return float64(r.LogBytes) })), numfmt.Thousands(f.Rate), numfmt.Ratio(f.Rate, base.Rate),
			seconds(comparison.MedianOf(f.Rounds, func(r comparison.RecoveryRound) float64 { return r.CPU })),
			megabytes(float64(f.Crash.LogBytes)), numfmt.Thousands(float64(f.Crash.Operations)), seconds(f.Crash.Seconds))
	}
	return t
}

// snapshotNotes say where a server did not keep up with half of what it had reached.
func snapshotNotes(d *comparison.Durability) (notes []string) {
	for _, f := range d.Snapshots {
		quiet, beside := int64(0), int64(0)
		for _, r := range f.Rounds {
			quiet, beside = quiet+r.Quiet.Unsent, beside+r.Beside.Unsent
		}
		if quiet+beside > 0 {
			notes = append(notes, fmt.Sprintf("GET on %s at %s/s: the rate was not reached; %s requests were due and never got out while snapshots ran, %s without. "+
				"Their waiting time is part of the latency.", f.Server, numfmt.Thousands(f.Offered), numfmt.Thousands(float64(beside)), numfmt.Thousands(float64(quiet))))
		}
	}
	return notes
}

// seconds writes a duration.
func seconds(s float64) string { return fmt.Sprintf("%.2f", s) }

// megabytes writes bytes as millions of them.
func megabytes(bytes float64) string {
	if bytes == 0 {
		return "–"
	}
	return fmt.Sprintf("%.1f", bytes/1e6)
}
