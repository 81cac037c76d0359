//go:build cgo && unix && rocksdb

package rocksdb

/*
// A static librocksdb.a needs the libraries of its compressions.
#cgo LDFLAGS: -lrocksdb -pthread -lstdc++ -lm -lzstd -llz4 -lz -lsnappy
#include <stdlib.h>
#include <rocksdb/c.h>
*/
import "C"

import "unsafe"

// These types wrap the handles of RocksDB's C interface. Each is closed once by whoever made it. Calls copy the bytes
// that they are given, so C keeps no pointer into Go's memory.

func address(b []byte) *C.char { return (*C.char)(unsafe.Pointer(unsafe.SliceData(b))) }

func borrow(data *C.char, length C.size_t) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(data)), length)
}

// dbOptions are the settings of a database.
type dbOptions struct {
	handle *C.rocksdb_options_t
	files  fileSystem
}

// parseOptions reads settings in RocksDB's form name=value;name=value. The other settings have their defaults.
func parseOptions(settings string) (dbOptions, error) {
	text := C.CString(settings)
	defer C.free(unsafe.Pointer(text))
	defaults, o := dbOptions{handle: C.rocksdb_options_create()}, dbOptions{handle: C.rocksdb_options_create()}
	defer defaults.close()
	var failure *C.char
	if C.rocksdb_get_options_from_string(defaults.handle, text, o.handle, &failure); failure != nil {
		o.close()
		return dbOptions{}, nativeError(failure)
	}
	return o, nil
}

func (o dbOptions) close() {
	C.rocksdb_options_destroy(o.handle)
	o.files.close()
}

// A database is an open RocksDB whose own log is not written. Safe for concurrent use, except for close.
type database struct {
	handle   *C.rocksdb_t
	unlogged *C.rocksdb_writeoptions_t
}

func openDatabase(o dbOptions, dir string, readOnly bool) (database, error) {
	path := C.CString(dir)
	defer C.free(unsafe.Pointer(path))
	var db database
	var failure *C.char
	if readOnly {
		db.handle = C.rocksdb_open_for_read_only(o.handle, path, 0, &failure)
	} else {
		db.handle = C.rocksdb_open(o.handle, path, &failure)
	}
	if failure != nil {
		return database{}, nativeError(failure)
	}
	db.unlogged = C.rocksdb_writeoptions_create()
	C.rocksdb_writeoptions_disable_WAL(db.unlogged, 1)
	return db, nil
}

func (db database) close() {
	C.rocksdb_close(db.handle)
	C.rocksdb_writeoptions_destroy(db.unlogged)
}

// get appends the value of any key to dst.
func (db database) get(o readOptions, key, dst []byte) (value []byte, found bool, err error) {
	var failure *C.char
	pinned := C.rocksdb_get_pinned(db.handle, o.handle, address(key), C.size_t(len(key)), &failure)
	if pinned == nil {
		return dst, false, nativeError(failure)
	}
	defer C.rocksdb_pinnableslice_destroy(pinned)
	var length C.size_t
	data := C.rocksdb_pinnableslice_value(pinned, &length)
	return append(dst, borrow(data, length)...), true, nil
}

func (db database) write(b writeBatch) error {
	var failure *C.char
	C.rocksdb_write(db.handle, db.unlogged, b.handle, &failure)
	return nativeError(failure)
}

func (db database) flushMemtables(wait bool) error {
	options := C.rocksdb_flushoptions_create()
	defer C.rocksdb_flushoptions_destroy(options)
	if !wait {
		C.rocksdb_flushoptions_set_wait(options, 0)
	}
	var failure *C.char
	C.rocksdb_flush(db.handle, options, &failure)
	return nativeError(failure)
}

// intProperty is 0 for a property that RocksDB does not have.
func (db database) intProperty(name string) int64 {
	text := C.CString(name)
	defer C.free(unsafe.Pointer(text))
	var value C.uint64_t
	C.rocksdb_property_int(db.handle, text, &value)
	return int64(value)
}

// stopCompactions breaks off compactDB, and makes its later calls fail.
func (db database) stopCompactions() { C.rocksdb_disable_manual_compaction(db.handle) }

// A snapshot is the state of a database at one moment. The zero snapshot stands for the latest state.
type snapshot struct{ handle *C.rocksdb_snapshot_t }

func (db database) newSnapshot() snapshot { return snapshot{C.rocksdb_create_snapshot(db.handle)} }

func (db database) release(s snapshot) { C.rocksdb_release_snapshot(db.handle, s.handle) }

// readOptions say how gets and iterators read. Safe for concurrent use once they are set.
type readOptions struct {
	handle *C.rocksdb_readoptions_t
	end    unsafe.Pointer // in C's memory, because RocksDB does not copy it
}

func newReadOptions(s snapshot) readOptions {
	o := readOptions{handle: C.rocksdb_readoptions_create()}
	C.rocksdb_readoptions_set_snapshot(o.handle, s.handle)
	return o
}

// endBefore makes iterators stop before a key. It is called at most once.
func (o *readOptions) endBefore(key []byte) {
	o.end = C.CBytes(key)
	C.rocksdb_readoptions_set_iterate_upper_bound(o.handle, (*C.char)(o.end), C.size_t(len(key)))
}

// readOnce makes iterators read ahead and leave the cache alone.
func (o readOptions) readOnce(readaheadBytes int) {
	C.rocksdb_readoptions_set_fill_cache(o.handle, 0)
	C.rocksdb_readoptions_set_readahead_size(o.handle, C.size_t(readaheadBytes))
}

// skipMemtables makes gets see only what is in files.
func (o readOptions) skipMemtables() {
	const kPersistedTier = 2
	C.rocksdb_readoptions_set_read_tier(o.handle, kPersistedTier)
}

func (o readOptions) close() {
	C.rocksdb_readoptions_destroy(o.handle)
	C.free(o.end)
}

// An iterator walks the keys in order. Owned by one goroutine.
type iterator struct{ handle *C.rocksdb_iterator_t }

// seek returns an iterator at the first key that is not lower than from.
func (db database) seek(o readOptions, from []byte) iterator {
	it := iterator{C.rocksdb_create_iterator(db.handle, o.handle)}
	C.rocksdb_iter_seek(it.handle, address(from), C.size_t(len(from)))
	return it
}

func (it iterator) valid() bool { return C.rocksdb_iter_valid(it.handle) != 0 }

func (it iterator) next() { C.rocksdb_iter_next(it.handle) }

// record returns bytes that last until the iterator moves.
func (it iterator) record() (key, value []byte) {
	var lengths [2]C.size_t
	keyData, valueData := C.rocksdb_iter_key(it.handle, &lengths[0]), C.rocksdb_iter_value(it.handle, &lengths[1])
	return borrow(keyData, lengths[0]), borrow(valueData, lengths[1])
}

// err is the failure that has made the iterator invalid, if any.
func (it iterator) err() error {
	var failure *C.char
	C.rocksdb_iter_get_error(it.handle, &failure)
	return nativeError(failure)
}

func (it iterator) close() { C.rocksdb_iter_destroy(it.handle) }

// A writeBatch collects changes that are written together. Owned by one goroutine.
type writeBatch struct{ handle *C.rocksdb_writebatch_t }

func newWriteBatch() writeBatch { return writeBatch{C.rocksdb_writebatch_create()} }

func (b writeBatch) put(key, value []byte) {
	C.rocksdb_writebatch_put(b.handle, address(key), C.size_t(len(key)), address(value), C.size_t(len(value)))
}

func (b writeBatch) delete(key []byte) {
	C.rocksdb_writebatch_delete(b.handle, address(key), C.size_t(len(key)))
}

// deleteRange deletes the keys from first up to, but not including, end.
func (b writeBatch) deleteRange(first, end []byte) {
	C.rocksdb_writebatch_delete_range(b.handle, address(first), C.size_t(len(first)), address(end), C.size_t(len(end)))
}

// clear empties the batch, and keeps its memory.
func (b writeBatch) clear() { C.rocksdb_writebatch_clear(b.handle) }

func (b writeBatch) close() { C.rocksdb_writebatch_destroy(b.handle) }
