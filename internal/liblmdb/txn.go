//go:build cgo && unix

package liblmdb

/*
#include <stdlib.h>
#include "library.h"
*/
import "C"

import "unsafe"

const (
	// Append is a flag of Put and PutReserve: the key is higher than all keys in the tree.
	Append = 0x20000
	// create is the flag of mdb_dbi_open that makes a missing tree.
	create = 0x40000
)

// Operations of Cursor.Get.
const (
	First    = 0
	Last     = 6
	Next     = 8
	SetRange = 17 // the first key that is not lower than the given key
)

// A DBI names a tree of an environment. No tree has duplicate keys.
type DBI uint32

// A Txn is a transaction. The bytes that it returns are LMDB's, and last until the transaction writes or ends.
// One goroutine at a time uses a Txn and its cursors.
type Txn struct {
	txn *C.MDB_txn // nil once the transaction has ended

	// RawRead has no effect. Setting it tells bmatsuo/lmdb-go not to copy what is read, and this binding never copies.
	RawRead bool
}

// ID is the number of the commit that a read transaction sees.
func (t *Txn) ID() uintptr { return uintptr(C.hyperkv_lmdb_txn_id(t.txn)) }

// commit ends the transaction, whether or not it fails.
func (t *Txn) commit() error {
	txn := t.txn
	t.txn = nil
	return check("mdb_txn_commit", C.hyperkv_lmdb_txn_commit(txn))
}

// Abort ends the transaction and drops its changes, unless it has ended already.
func (t *Txn) Abort() {
	if t.txn != nil {
		C.hyperkv_lmdb_txn_abort(t.txn)
		t.txn = nil
	}
}

// OpenDBI opens a named tree. Other transactions can use the tree once this transaction is committed.
func (t *Txn) OpenDBI(name string, flags uint) (DBI, error) {
	text := C.CString(name)
	defer C.free(unsafe.Pointer(text))
	var dbi C.uint
	err := check("mdb_dbi_open", C.hyperkv_lmdb_dbi_open(t.txn, text, C.uint(flags), &dbi))
	return DBI(dbi), err
}

// CreateDBI is OpenDBI, and makes the tree if it is missing.
func (t *Txn) CreateDBI(name string) (DBI, error) { return t.OpenDBI(name, create) }

// Stat describes a tree.
func (t *Txn) Stat(dbi DBI) (Stat, error) {
	var stat C.lmdb_stat
	err := check("mdb_stat", C.hyperkv_lmdb_stat(t.txn, C.uint(dbi), &stat))
	return statOf(stat), err
}

// Get returns the value of a key, or fails with NotFound.
func (t *Txn) Get(dbi DBI, key []byte) ([]byte, error) {
	record := C.hyperkv_lmdb_get(t.txn, C.uint(dbi), address(key), C.size_t(len(key)))
	if err := check("mdb_get", record.code); err != nil {
		return nil, err
	}
	return borrow(record.value), nil
}

// PutReserve gives a key a value of the given length, and returns the value for the caller to fill.
func (t *Txn) PutReserve(dbi DBI, key []byte, length int, flags uint) ([]byte, error) {
	record := C.hyperkv_lmdb_reserve(t.txn, C.uint(dbi), address(key), C.size_t(len(key)), C.size_t(length), C.uint(flags))
	if err := check("mdb_put", record.code); err != nil {
		return nil, err
	}
	return borrow(record.value), nil
}

// Put sets the value of a key.
func (t *Txn) Put(dbi DBI, key, value []byte, flags uint) error {
	room, err := t.PutReserve(dbi, key, len(value), flags)
	copy(room, value)
	return err
}

// Del deletes a key, or fails with NotFound. The last argument would choose among duplicates.
func (t *Txn) Del(dbi DBI, key, _ []byte) error {
	return check("mdb_del", C.hyperkv_lmdb_del(t.txn, C.uint(dbi), address(key), C.size_t(len(key))))
}

// A Cursor is a position in a tree. It is closed once, before its transaction ends.
type Cursor struct{ cursor *C.MDB_cursor }

// OpenCursor returns a cursor that has no position yet.
func (t *Txn) OpenCursor(dbi DBI) (*Cursor, error) {
	c := new(Cursor)
	if err := check("mdb_cursor_open", C.hyperkv_lmdb_cursor_open(t.txn, C.uint(dbi), &c.cursor)); err != nil {
		return nil, err
	}
	return c, nil
}

// Get moves the cursor and returns the record there, or fails with NotFound. Only SetRange reads seek. The second
// argument would choose among duplicates.
func (c *Cursor) Get(seek, _ []byte, op uint) (key, value []byte, err error) {
	record := C.hyperkv_lmdb_cursor_get(c.cursor, address(seek), C.size_t(len(seek)), C.int(op))
	if err := check("mdb_cursor_get", record.code); err != nil {
		return nil, nil, err
	}
	return borrow(record.key), borrow(record.value), nil
}

// Del deletes the record at the cursor.
func (c *Cursor) Del(flags uint) error {
	return check("mdb_cursor_del", C.hyperkv_lmdb_cursor_del(c.cursor, C.uint(flags)))
}

// Close frees the cursor.
func (c *Cursor) Close() { C.hyperkv_lmdb_cursor_close(c.cursor) }

func address(b []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b)) }

func borrow(b C.lmdb_bytes) []byte { return unsafe.Slice((*byte)(b.data), b.size) }
