//go:build cgo && unix && rocksdb

package rocksdb

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
static void bound_malloc(void) {
	mallopt(M_MMAP_THRESHOLD, 128 << 10);
	mallopt(M_ARENA_MAX, 4);
}
#else
static void bound_malloc(void) {}
#endif
*/
import "C"

// boundMalloc has glibc give large blocks back when they are freed, for the whole process. Otherwise each thread that
// has applied a batch keeps room for one, and a goroutine runs on any thread: ten times Options.MemoryBytes in all.
func boundMalloc() { C.bound_malloc() }
