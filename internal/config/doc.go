// Package config knows every setting of the server: where its value came from,
// whether it makes sense, and what CONFIG GET and SET say about it.
//
// There is one table. A row (Key) is a setting with its names, its syntax, its
// default and what it is for; the YAML keys, the HYPERKV_* variables, the
// flags, the CONFIG parameters and docs/configuration.md are all read from it.
// Rows with a field fill the struct Config; the others are parameters that
// Redis has and HyperKV keeps without acting on them.
//
//	defaults < file < HYPERKV_* < flags ──Load──► Config ──NewParams──► Params ◄── CONFIG SET
//	                                              (frozen)             (live)        │
//	        the file ◄───────────────────── Rewrite ◄───────────────────────────────┘
//
// Load never stops at the first mistake: it returns all of them, each with the
// line, the variable or the flag it was found in. A feature that this version
// does not have is a mistake too, so that nothing is accepted and ignored.
//
// What people bring is understood in one place each: textfile.go decodes every
// file, quotes.go knows what YAML makes of passwords, redisconf.go reads the
// files of Redis and arguments.go its command lines, links.go tells settings from
// what Kubernetes says of neighbours.
//
// Start with keys.go, the settings that act and their defaults, then Load in load.go.
//
//	redis.go     the parameters of Redis that have no effect here
//	version.go   the version of Redis that the server reports
//	modes.go     which settings a cluster or a storage backend ignores
//	syntax.go    what a value may look like
//	units.go     how sizes and durations may be written; address.go, path.go: addresses and paths
//	params.go    the run-time side: code that needs a value asks Params
package config
