// Package external registers the backend "external", which keeps its records in the store of another process, the
// backend process, and reaches that process over a Unix socket. The manual specifies the storage protocol.
//
// The backend process only has to get, scan, and commit a batch of puts and deletes. This package adds the rest:
//
//	messages, and their bounds                                    wire.go
//	one connection, with a timeout for each request               conn.go
//	whether the store is the one that this data directory needs   link.go
//	the probe of a new store                                      probe.go
//	outages, and the recovery from them                           store.go
//	batches, also those whose outcome is unknown                  write.go
//	views, and reads beside a batch                               read.go, epoch.go
//
// Start with store in store.go.
package external
