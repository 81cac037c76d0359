//go:build cgo && unix && rocksdb

package rocksdb

/*
// The headers of RocksDB 11 need C++20. GCC 8 and 9 know that standard only as c++2a.
#cgo CXXFLAGS: -std=c++2a -fno-rtti -g0
#include <stdlib.h>
#include "native.h"
*/
import "C"

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/cgo"
	"strings"
	"unsafe"

	"hyperkv/persist/backend"
)

// versions returns the major and minor version of the headers that native.cc was compiled with, and of the library.
func versions() (headers, library string) {
	text := C.hyperkv_library_version()
	defer C.free(unsafe.Pointer(text))
	return C.GoString(C.hyperkv_headers_version()), C.GoString(text)
}

// makeErrorsResumable lets resumeDB end the I/O errors of a database that is opened with the options. Otherwise one
// failed flush or compaction makes RocksDB refuse all writes until it is closed, which would lose the memtables.
func makeErrorsResumable(options dbOptions) {
	C.hyperkv_make_errors_resumable(options.handle)
}

// A fileSystem has the open files of one database. It is closed after the database and its options.
type fileSystem struct{ handle *C.hyperkv_files }

// allowCachedReads lets getCached and readBlob work on a database that is opened with the options.
func allowCachedReads(options dbOptions) fileSystem {
	return fileSystem{C.hyperkv_allow_cached_reads(options.handle)}
}

// readsCached is false on a system whose reads cannot be told not to wait.
func (f fileSystem) readsCached() bool { return f.handle != nil }

func (f fileSystem) close() { C.hyperkv_close_files(f.handle) }

// getCached appends the value of a key to dst, unless that would take a read from the disk, or the opening of a file. The key may
// lie in the spare capacity of dst. wait and started are those of GetStep.
func getCached(db database, o readOptions, key, dst []byte, wait bool) (value []byte, found, started bool) {
	pinned := C.hyperkv_get_cached(db.handle, o.handle, address(key), C.size_t(len(key)), cBool(wait))
	if pinned.slice == nil {
		return dst, false, pinned.started != 0
	}
	value = append(dst, borrow(pinned.data, pinned.length)...)
	C.rocksdb_pinnableslice_destroy(pinned.slice)
	return value, true, false
}

func cBool(b bool) C.int {
	if b {
		return 1
	}
	return 0
}

// logTo sends RocksDB's warnings to a logger, in place of its file LOG. A RocksDB that was built with assertions, as
// Debian's is, aborts the process at the second line that it cannot write to that file.
func logTo(options dbOptions, log *slog.Logger) {
	C.hyperkv_log_to(options.handle, C.uintptr_t(cgo.NewHandle(log)))
}

// hyperkvRocksDBLog logs at the debug level: what matters also comes back as the error of a call, which is logged once.
//
//export hyperkvRocksDBLog
func hyperkvRocksDBLog(log C.uintptr_t, message *C.char) {
	cgo.Handle(log).Value().(*slog.Logger).Debug("RocksDB: " + C.GoString(message))
}

//export hyperkvRocksDBCloseLog
func hyperkvRocksDBCloseLog(log C.uintptr_t) { cgo.Handle(log).Delete() }

// keepFiles keeps a database from deleting any file, until it is closed and while it is.
func keepFiles(db database) { C.hyperkv_keep_files(db.handle) }

// liveFiles returns the names of the files that a database needs, and how long its manifest is at least.
func liveFiles(db database) (names []string, manifestBytes int64) {
	var bytes C.uint64_t
	text := C.hyperkv_live_files(db.handle, &bytes)
	defer C.free(unsafe.Pointer(text))
	return strings.FieldsFunc(C.GoString(text), func(r rune) bool { return r == '/' }), int64(bytes)
}

// resumeDB flushes the memtables of a database that a background error has stopped. If that succeeds, the database
// takes writes again. It does nothing to a database that is not stopped.
func resumeDB(db database) error {
	return nativeError(C.hyperkv_resume(db.handle))
}

// compactDB rewrites all keys, and the values in a share of the blob files, oldest first. The C call reports no
// error, and could set the share only by rewriting the OPTIONS file, which aborts the process on a full disk.
func compactDB(db database, blobShare float64) error {
	return nativeError(C.hyperkv_compact(db.handle, C.double(blobShare)))
}

func freeText(text *C.char) { C.free(unsafe.Pointer(text)) }

func nativeError(text *C.char) error {
	if text == nil {
		return nil
	}
	defer C.free(unsafe.Pointer(text))
	status := C.GoString(text)
	if strings.HasPrefix(status, "Corruption") {
		return fmt.Errorf("%w: %s", backend.ErrCorrupt, status)
	}
	return errors.New(status)
}
