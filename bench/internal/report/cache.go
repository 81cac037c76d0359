package report

import (
	"fmt"
	"slices"

	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/numfmt"
)

// cacheTables are the tables of the cache sections that have rows.
func cacheTables(c *comparison.Comparison) []table {
	tables := append(hitTables(c.CacheHits), evictingWritesTable(c.CacheWrites, comparison.PeersOf(comparison.SubjectOf(c))), evictionLatencyTable(c.CacheLatency), peakTable(c.CacheMemory))
	return slices.DeleteFunc(tables, func(t table) bool { return len(t.rows) == 0 })
}

// hitTables are the hit rates, and the numbers of keys with which they were reached.
func hitTables(rows []comparison.HitRow) []table {
	var columns []string
	for _, row := range rows {
		for _, f := range row.Figures {
			if !slices.Contains(columns, comparison.HitColumn(f)) {
				columns = append(columns, comparison.HitColumn(f))
			}
		}
	}
	rates := table{
		title: "Cache: hit rates in % with a share of the keys in memory",
		note: "GET, and SET after a miss; the second half of the requests counts. HyperKV takes its default number of samples, the others " + comparison.PeerSamples + ". " +
			"Requests come at full speed, while Redis' LRU clock counts seconds and its LFU decays by the minute: slower traffic gives other rates. " +
			"Computed: always keeping the most probable keys, and Belady's optimum, which knows the future.",
		header: slices.Concat([]string{"workload"}, columns, []string{"most probable", "Belady"}),
	}
	resident := table{
		title: "Cache: keys in memory at those hit rates",
		note: "Mean DBSIZE; maxmemory is adjusted for each server and policy to hold it. " +
			"A figure with * is off by more than " + numfmt.Percent(comparison.ResidentTolerance) + " and more than one key, and is not judged.",
		header: append([]string{"workload", "requests", "wanted"}, columns...),
	}
	for _, row := range rows {
		hits := slices.Repeat([]string{"–"}, len(columns))
		keys, mostProbable := slices.Clone(hits), "–"
		for _, f := range row.Figures {
			at, mark := slices.Index(columns, comparison.HitColumn(f)), ""
			if !comparison.Calibrated(row, f) {
				mark = " *"
			}
			hits[at], keys[at] = numfmt.HitPercent(f.HitRate)+mark, numfmt.Thousands(f.Resident)+mark
		}
		if row.Kind == comparison.TraceZipf {
			mostProbable = numfmt.HitPercent(row.MostProbable)
		}
		rates.add(slices.Concat([]string{comparison.HitRowName(row)}, hits, []string{mostProbable, numfmt.HitPercent(row.Belady)})...)
		resident.add(append([]string{comparison.HitRowName(row), numfmt.Count(float64(row.Requests)), numfmt.Thousands(float64(row.Capacity))}, keys...)...)
	}
	return []table{rates, resident}
}

func evictionLatencyTable(figures []comparison.EvictionLatency) table {
	t := table{
		title: "Cache: GET beside a writer",
		note: fmt.Sprintf("Medians of the rounds. %s GETs and %s SETs of new keys per second in open loops, under %s: in a full cache, and then with its limit raised.",
			numfmt.Thousands(comparison.CacheReadRate), numfmt.Thousands(comparison.CacheWriteRate), comparison.PolicyLRU),
		header: []string{"server", "p99.9 ms evicting", "p99.9 ms without", "×", "writes/s", "evicted/write"},
	}
	for _, f := range figures {
		if len(f.Evicting) > 0 {
			evicting, without := comparison.MedianOf(f.Evicting, comparison.ReaderP999), comparison.MedianOf(f.Without, comparison.ReaderP999)
			t.add(f.Server, numfmt.Millis(evicting), numfmt.Millis(without), numfmt.Ratio(evicting, without),
				numfmt.Thousands(comparison.MedianOf(f.Evicting, comparison.WriterRate)), fmt.Sprintf("%.2f", comparison.MedianOf(f.Evicting, comparison.EvictedPerWrite)))
		}
	}
	return t
}

func peakTable(figures []comparison.PeakFigure) table {
	t := table{
		title:  "Cache: resident memory against the limit",
		note:   fmt.Sprintf("The largest RssAnon, read every %d ms while new keys are written at full speed under %s.", comparison.PeakPoll.Milliseconds(), comparison.PolicyLRU),
		header: []string{"case", "server", "peak MiB", "over the limit", "keys kept"},
	}
	for _, f := range figures {
		if f.PeakBytes > 0 {
			t.add(comparison.PeakName(f), f.Server, oneDecimal(float64(f.PeakBytes)/(1<<20)), comparison.PeakExcess(f), numfmt.Count(float64(f.Keys-f.Evicted)))
		}
	}
	return t
}

func evictingWritesTable(rows []comparison.SpeedCase, peers comparison.Baseline) table {
	t := speedTable("Cache: every write evicts", peers, rows)
	t.note += " New keys are written into a full cache; all servers take their default number of samples and evict at the limit, not before."
	t.header = append(t.header, "evicted/write")
	line := 0
	for _, row := range rows {
		for _, f := range row.Figures {
			t.rows[line] = append(t.rows[line], fmt.Sprintf("%.2f", comparison.MedianOf(f.Rounds, comparison.EvictedPerRequest)))
			line++
		}
	}
	return t
}
