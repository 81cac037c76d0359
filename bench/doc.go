// Package bench measures servers that speak the Redis protocol. It is the library behind
// the command hyperkv bench, and has three jobs:
//
//   - The generator: [Run] puts a [Workload] on a [Target] and returns a [Result].
//   - The comparison: [Compare] starts the servers of a [Plan], lets them take turns under the
//     same load, and returns a [Comparison] with a verdict on each target, which is called a bar.
//   - The reports: [WriteText], [WriteMarkdown] and the other Write functions render both.
//
// Each job uses only those before it. All three are in one package because the Go API
// promises that their types are defined here.
//
// # The generator
//
//	Workload ──► Run ──► workers (one thread, one epoll set each) ──► Result
//	                        ▲ template renders a burst into the output buffer
//	                        ▼ resp.SkipValue walks over the replies
//
// The generator must cost less than what it measures. A worker owns its
// sockets, its random numbers and its histograms, so it takes no lock, starts
// no goroutine and allocates nothing per operation: a request is a copy of a
// pre-rendered image with a few bytes patched, a reply is skipped and not
// decoded, and all replies of one read are recorded at once.
//
// In a closed loop each connection sends a burst, waits for its replies and
// sends the next one, so a server that stalls also stops being asked. In an
// open loop request i is due at start + i/rate whatever the server does, and
// its latency counts from that moment: a stall shows up in every request that
// should have been sent during it. What was due and never got out is reported
// as unsent, and its waiting time enters the histogram.
//
// What requests publish is heard by an audience: connections of the same thread
// that only listen. The generator cannot hurry ahead of them, and a run fails if
// a message is missing. At a fixed rate, latency ends where a message arrives.
//
// Speed is only comparable while the generator has time to spare. Each Result
// therefore says how busy the generator's threads were; once they are
// saturated, the server's CPU time per operation is the figure to read.
//
// In a cluster each connection goes to one leader and draws from the keys that it
// leads (routes.go). Two more clients stand beside Run: writeDuring measures how long
// writes pause while a cluster's nodes fail over, and runPuts loads etcd.
//
// Start with Run in generator.go, then worker.go.
//
// # The comparison
//
//	Plan ──► Compare ──► fleet (child processes) ──► Run, in turns ──► Comparison ──► bars
//
// A Comparison is plain data: it can be stored as JSON and merged with a later one (merge.go).
// Each Section has a file compare_*.go with its figures and the code that measures them. Most
// of what is compared is a row in a table of cases, such as messageCases. A new section also
// needs its place in Compare, judge, Merge and onlyScaling, and its table in the reports.
//
// Hit rates do not come from the generator, because what is sent depends on the
// replies: lookAside plays a Trace on one connection, while keyLimit holds every
// server at the same number of keys. See CacheSections in compare_cache.go. For whole clusters,
// and the pauses of a client while their nodes die, see ClusterSections in compare_cluster.go.
//
// The 1 of a ratio is the best server of a baseline (peers.go). Scaling divides the
// machine's cores among a server, its replica and the generator (cputopology.go).
//
// Start with Compare in compare.go, then servers.go and bars.go.
//
// [RunSweep] compares only CPU time, but of every command (package loads), and precisely enough to judge an
// optimisation. Start with Sweep in sweep.go; sweep_turn.go runs one turn, and sweep_ratios.go has the statistics.
// [RunDiskSweep] does the same for the storage backends, beside Kvrocks (sweep_disk.go).
//
// # The reports
//
//	Result, Comparison ──► tables, charts, notes ──► text, Markdown, HTML
//
// The files report_*.go measure nothing and give no verdict, so a comparison that is read back
// from its JSON yields the same report. A table (table.go) is built once, and each format draws it
// in its own way. Charts are characters in Markdown and inline SVG in HTML (chart.go, report_ratios.go).
//
// Start with WriteMarkdown in report_markdown.go, then comparisonTables in report_text.go, which
// lists the tables of all sections.
package bench
