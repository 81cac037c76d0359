// Package importexport carries datasets between servers and files.
//
//	RDB file, AOF, JSON lines, redis.conf, data directory ──► openSource ─► migrate.Source ─┐
//	CSV, JSON objects, a folder of documents ─► recordSource (Import only) ─────────────────┤
//	running server ─► serverSource ─► migrate.Source ───────────────────────────────────────┤
//	                                                                                        ▼
//	a server (Import), an RDB file, commands or JSON (Export), nowhere (Check) ◄─ migrate.Target
//
// What only makes sense to an engine, such as the commands of a log, is played back in one inside
// this process, and handed on as what it has made.
//
// Sources skip what HyperKV does not support, and count it; losses.go counts what the destination cannot take.
// Whoever reads a source therefore ends with
// ReadOptions.reportUnsupported, which turns the count into notes or an error. Import does so before its first write.
//
// Start with Import in import.go and Export in export.go, then openSource in source.go. openRecords in
// recordoptions.go decides whether a path is a dataset or a user's own records.
package importexport
