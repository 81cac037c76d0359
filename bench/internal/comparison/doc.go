// Package comparison starts HyperKV and its peers, lets them take turns under the same load,
// and judges the figures against their targets, which are called bars.
//
//	Plan ──► Compare ──► fleet (child processes) ──► generator.Run, in turns ──► Comparison ──► bars
//
// A Comparison is plain data: it can be stored as JSON, merged with a later one (merge.go),
// and rendered by package report. Each Section has a file with its figures and the code
// that measures them. Most of what is compared is a row in a table of cases, such as
// messageCases. A new section also needs its place in Compare, judge, Merge and OnlyScaling,
// and its table in package report.
//
// Hit rates do not come from the generator, because what is sent depends on the
// replies: lookAside plays a Trace on one connection, while keyLimit holds every
// server at the same number of keys. See CacheSections in cache.go. For whole clusters,
// and the pauses of a client while their nodes die, see ClusterSections in cluster_sections.go.
//
// The 1 of a ratio is the best server of a baseline (peers.go). Scaling divides the
// machine's cores among a server, its replica and the generator (cputopology.go).
//
// Start with Compare in compare.go, then servers.go and bars.go.
//
// [RunSweep] compares only CPU time, but of every command (package loads), and precisely enough to judge an
// optimisation. Start with Sweep in sweep.go; sweep_turn.go runs one turn, and sweep_ratios.go has the statistics.
// [RunDiskSweep] does the same for the storage backends, beside Kvrocks (sweep_disk.go).
package comparison
