// Package watch looks at a running server for the console and for "hyperkv top".
//
// It is a client like any other. A Watcher asks with ordinary commands, as the user of its connection, so
// that it cannot show more than that user may see; what is refused becomes the Problem of a panel.
//
//	INFO, LATENCY HISTOGRAM ──► reading ──► less the one before ──► figures, commands, shards
//	SAMPLE HOT, SAMPLE KEYS ──► kept over some looks ─────────────► hot keys; types, sizes, big keys
//	SLOWLOG, CLIENT LIST, CLUSTER STATUS, CRDT.STATUS ────────────► a panel each
//
// The console also has panels for further topics (pages.go), a ClusterWatcher that adds up all nodes (cluster.go), and
// a Recorder for the time before a login (recorder.go).
//
// A Watcher does nothing between two looks. A Picture is ready to be drawn: every text in it, and in the Answer
// of a Prompt, is printable, whatever bytes the server has sent.
//
// Start with Picture in picture.go, then Look in watcher.go. The command line is in prompt.go.
package watch
