//go:build rocksdb

package main

import _ "hyperkv/persist/backend/rocksdb"

const name = "rocksdb"
