//go:build cgo && unix

package liblmdb

/*
#include <stdlib.h>
#include "library.h"
*/
import "C"

import (
	"io/fs"
	"runtime"
	"unsafe"
)

// Flags of Env.Open. Readonly is a flag of Env.BeginTxn too.
const (
	NoSubdir    = 0x4000
	Readonly    = 0x20000
	NoLock      = 0x400000
	NoReadahead = 0x800000

	// noTLS ties a reader's slot to its transaction and not to its thread, since goroutines move between threads.
	noTLS = 0x200000
)

// An Env is an LMDB environment: one data file and its map. Safe for concurrent use, except for the setters, Open and Close.
type Env struct{ env *C.MDB_env }

// NewEnv loads the library and returns an environment that is not open yet. The caller closes it, even if Open fails.
func NewEnv() (*Env, error) {
	if err := Load(); err != nil {
		return nil, err
	}
	e := new(Env)
	if err := check("mdb_env_create", C.hyperkv_lmdb_env_create(&e.env)); err != nil {
		return nil, err
	}
	return e, nil
}

// SetMaxDBs bounds the number of named trees.
func (e *Env) SetMaxDBs(count int) error {
	return check("mdb_env_set_maxdbs", C.hyperkv_lmdb_env_set_maxdbs(e.env, C.uint(count)))
}

// SetMaxReaders bounds the number of read transactions at one time.
func (e *Env) SetMaxReaders(count int) error {
	return check("mdb_env_set_maxreaders", C.hyperkv_lmdb_env_set_maxreaders(e.env, C.uint(count)))
}

// SetMapSize sets the size of the map, which bounds the file. No transaction may be open.
func (e *Env) SetMapSize(bytes int64) error {
	return check("mdb_env_set_mapsize", C.hyperkv_lmdb_env_set_mapsize(e.env, C.size_t(bytes)))
}

// Open opens the files in the folder at path, or with NoSubdir the data file at path.
func (e *Env) Open(path string, flags uint, mode fs.FileMode) error {
	text := C.CString(path)
	defer C.free(unsafe.Pointer(text))
	return check("mdb_env_open", C.hyperkv_lmdb_env_open(e.env, text, C.uint(flags|noTLS), C.uint(mode)))
}

// Close unmaps and closes the files. No transaction may be open. A second Close does nothing.
func (e *Env) Close() error {
	if e.env != nil {
		C.hyperkv_lmdb_env_close(e.env)
		e.env = nil
	}
	return nil
}

// EnvInfo describes the map and the last commit.
type EnvInfo struct {
	MapSize int64
	LastPNO int64 // the number of the last page in use
}

// Info describes the map and the last commit.
func (e *Env) Info() (EnvInfo, error) {
	var info C.lmdb_info
	err := check("mdb_env_info", C.hyperkv_lmdb_env_info(e.env, &info))
	return EnvInfo{MapSize: int64(info.map_bytes), LastPNO: int64(info.last_page)}, err
}

// Stat describes a tree.
type Stat struct {
	PSize     uint // the bytes of a page
	LeafPages uint64
}

func statOf(stat C.lmdb_stat) Stat {
	return Stat{PSize: uint(stat.page_bytes), LeafPages: uint64(stat.leaf_pages)}
}

// Stat describes the main tree.
func (e *Env) Stat() (Stat, error) {
	var stat C.lmdb_stat
	err := check("mdb_env_stat", C.hyperkv_lmdb_env_stat(e.env, &stat))
	return statOf(stat), err
}

// BeginTxn starts a transaction, which the caller ends with Abort. For a write transaction, use Update.
func (e *Env) BeginTxn(parent *Txn, flags uint) (*Txn, error) {
	var outer *C.MDB_txn
	if parent != nil {
		outer = parent.txn
	}
	t := new(Txn)
	if err := check("mdb_txn_begin", C.hyperkv_lmdb_txn_begin(e.env, outer, C.uint(flags), &t.txn)); err != nil {
		return nil, err
	}
	return t, nil
}

// View runs a read transaction.
func (e *Env) View(read func(*Txn) error) error { return e.run(Readonly, read) }

// Update runs a write transaction, and commits it unless change fails.
func (e *Env) Update(change func(*Txn) error) error {
	runtime.LockOSThread() // the thread that takes LMDB's write lock must release it
	defer runtime.UnlockOSThread()
	return e.run(0, change)
}

// run commits read transactions too, because an abort would close the trees that the transaction has opened.
func (e *Env) run(flags uint, call func(*Txn) error) error {
	t, err := e.BeginTxn(nil, flags)
	if err != nil {
		return err
	}
	defer t.Abort()
	if err := call(t); err != nil {
		return err
	}
	return t.commit()
}
