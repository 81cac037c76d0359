//go:build !rocksdb

package main

import _ "hyperkv/persist/backend/lmdb"

const name = "lmdb"
