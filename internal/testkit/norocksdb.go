//go:build !rocksdb

package testkit

const hasRocksDB = false
