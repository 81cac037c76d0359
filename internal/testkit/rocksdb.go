//go:build rocksdb

package testkit

// hasRocksDB says that the tests are built with it, and so is the binary.
const hasRocksDB = true
