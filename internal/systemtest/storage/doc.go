// Package storage has the tests of servers with a storage backend: inside the test's process with one that does
// what the test says, and as real processes with LMDB and, under the build tag rocksdb, RocksDB.
package storage
