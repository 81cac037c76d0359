//go:build cgo && unix && !lmdb_bmatsuo && (lmdb_system || lmdb_static)

package lmdb

import "hyperkv/internal/liblmdb"

type (
	environment = liblmdb.Env
	transaction = liblmdb.Txn
	tree        = liblmdb.DBI
	opError     = liblmdb.OpError
)

const (
	envReadOnly    = liblmdb.Readonly
	envNoLock      = liblmdb.NoLock
	envNoReadahead = liblmdb.NoReadahead
	envNoSubdir    = liblmdb.NoSubdir
	txnReadOnly    = liblmdb.Readonly
	putAppend      = liblmdb.Append
	cursorFirst    = liblmdb.First
	cursorLast     = liblmdb.Last
	cursorNext     = liblmdb.Next
	cursorSeek     = liblmdb.SetRange
	errMapFull     = liblmdb.MapFull
	errNotFound    = liblmdb.NotFound
	errPanic       = liblmdb.Panic
)

var newEnvironment = liblmdb.NewEnv

func loadLibrary() error { return liblmdb.Load() }
