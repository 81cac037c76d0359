//go:build cgo && unix && !lmdb_bmatsuo && !lmdb_system && !lmdb_static

package lmdb

import "github.com/PowerDNS/lmdb-go/lmdb"

type (
	environment = lmdb.Env
	transaction = lmdb.Txn
	tree        = lmdb.DBI
	opError     = lmdb.OpError
)

const (
	envReadOnly    = lmdb.Readonly
	envNoLock      = lmdb.NoLock
	envNoReadahead = lmdb.NoReadahead
	envNoSubdir    = lmdb.NoSubdir
	txnReadOnly    = lmdb.Readonly
	putAppend      = lmdb.Append
	cursorFirst    = lmdb.First
	cursorLast     = lmdb.Last
	cursorNext     = lmdb.Next
	cursorSeek     = lmdb.SetRange
	errMapFull     = lmdb.MapFull
	errNotFound    = lmdb.NotFound
	errPanic       = lmdb.Panic
)

var newEnvironment = lmdb.NewEnv

// loadLibrary has nothing to do, because the binding has its own LMDB.
func loadLibrary() error { return nil }
