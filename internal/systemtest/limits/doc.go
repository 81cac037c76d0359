// Package limits has only tests: a table of what a server may run out of. Each row is one file, and runs in every column:
// data in memory, RocksDB, LMDB, a replica, a cluster node and a site, each with 2 and with 64 shards.
//
// A cell asserts that resident memory stays bounded, that reads go on, that errors and the health check name the cause, that
// the server recovers without a restart, and that nothing acknowledged is lost, also after kill -9.
//
// Start with forEachCell in table_test.go. checks_test.go has the assertions, and load_test.go the writer.
package limits
