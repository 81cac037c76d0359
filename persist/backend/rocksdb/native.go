//go:build cgo && unix && rocksdb

package rocksdb

/*
#cgo CXXFLAGS: -std=c++17 -fno-rtti -g0
#include <stdlib.h>
#include "native.h"
*/
import "C"

import (
	"errors"
	"log/slog"
	"reflect"
	"runtime/cgo"
	"unsafe"

	"github.com/linxGnu/grocksdb"
)

// handleOf returns the C handle inside an object of the binding, which has no call that tells it.
func handleOf(object any) unsafe.Pointer {
	return reflect.ValueOf(object).Elem().FieldByName("c").UnsafePointer()
}

// makeErrorsResumable lets resumeDB end the I/O errors of a database that is opened with the options. Otherwise one
// failed flush or compaction makes RocksDB refuse all writes until it is closed, which would lose the memtables.
func makeErrorsResumable(options *grocksdb.Options) {
	C.hyperkv_make_errors_resumable((*C.rocksdb_options_t)(handleOf(options)))
}

// logTo sends RocksDB's warnings to a logger, in place of its file LOG. A RocksDB that was built with assertions, as
// Debian's is, aborts the process at the second line that it cannot write to that file.
func logTo(options *grocksdb.Options, log *slog.Logger) {
	C.hyperkv_log_to((*C.rocksdb_options_t)(handleOf(options)), C.uintptr_t(cgo.NewHandle(log)))
}

// hyperkvRocksDBLog logs at the debug level: what matters also comes back as the error of a call, which is logged once.
//
//export hyperkvRocksDBLog
func hyperkvRocksDBLog(log C.uintptr_t, message *C.char) {
	cgo.Handle(log).Value().(*slog.Logger).Debug("RocksDB: " + C.GoString(message))
}

//export hyperkvRocksDBCloseLog
func hyperkvRocksDBCloseLog(log C.uintptr_t) { cgo.Handle(log).Delete() }

// resumeDB flushes the memtables of a database that a background error has stopped. If that succeeds, the database
// takes writes again. It does nothing to a database that is not stopped.
func resumeDB(db *grocksdb.DB) error {
	return nativeError(C.hyperkv_resume((*C.rocksdb_t)(handleOf(db))))
}

// compactDB rewrites all keys, and the values in a share of the blob files, oldest first. The binding's call reports no
// error, and could set the share only by rewriting the OPTIONS file, which aborts the process on a full disk.
func compactDB(db *grocksdb.DB, blobShare float64) error {
	return nativeError(C.hyperkv_compact((*C.rocksdb_t)(handleOf(db)), C.double(blobShare)))
}

func nativeError(text *C.char) error {
	if text == nil {
		return nil
	}
	defer C.free(unsafe.Pointer(text))
	return errors.New(C.GoString(text))
}
