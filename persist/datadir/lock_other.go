//go:build !unix

package datadir

import "os"

// flock has no effect where it is not implemented.
func flock(*os.File, lockMode) error { return nil }

func unlock(*os.File) {}

func hasRecordLock(string) bool { return false }
