//go:build cgo && unix

package liblmdb

/*
#cgo lmdb_static CFLAGS: -DHYPERKV_LMDB_STATIC
#cgo lmdb_static LDFLAGS: -Wl,--push-state -Wl,-Bstatic -llmdb -Wl,--pop-state
#cgo linux,!lmdb_static LDFLAGS: -ldl
#include "library.h"
*/
import "C"

import (
	"fmt"
	"runtime"
	"sync"
)

// Load makes sure that the program has a usable LMDB. The first call's result holds for the life of the process.
func Load() error { return loadOnce() }

var loadOnce = sync.OnceValue(func() error {
	runtime.LockOSThread() // the text of the loader's error belongs to the thread
	defer runtime.UnlockOSThread()
	if cause := C.hyperkv_lmdb_load(); cause != nil {
		return fmt.Errorf("the LMDB library is missing: %s", C.GoString(cause))
	}
	var major, minor, patch C.int
	C.hyperkv_lmdb_version(&major, &minor, &patch)
	return checkVersion(int(major), int(minor), int(patch))
})

// The backend reads LMDB's pages, and data must open with the next binary, so only releases of 0.9 will do.
const (
	// patchMin is the oldest LMDB that the backend works with: the one in bmatsuo/lmdb-go.
	patchMin = 19
	// patchOfDevelopment and higher numbers are those of LMDB's development branches.
	patchOfDevelopment = 70
)

func checkVersion(major, minor, patch int) error {
	if major != 0 || minor != 9 || patch < patchMin || patch >= patchOfDevelopment {
		return fmt.Errorf("the LMDB library has version %d.%d.%d: install a release of 0.9, from 0.9.%d on", major, minor, patch, patchMin)
	}
	return nil
}
