//go:build cgo && unix

package liblmdb

// #include "library.h"
import "C"

import "syscall"

// An Errno is a result code of LMDB's own. The system's codes are returned as syscall.Errno.
type Errno int

// The codes that callers act on.
const (
	NotFound Errno = -30798
	Panic    Errno = -30795
	MapFull  Errno = -30792
)

func (e Errno) Error() string { return C.GoString(C.hyperkv_lmdb_strerror(C.int(e))) }

// An OpError is the failure of the LMDB function named Op.
type OpError struct {
	Op    string
	Errno error
}

func (e *OpError) Error() string { return e.Op + ": " + e.Errno.Error() }

// check turns a result code into an error.
func check(op string, code C.int) error {
	switch {
	case code == 0:
		return nil
	case code < 0:
		return &OpError{op, Errno(code)}
	}
	return &OpError{op, syscall.Errno(code)}
}
