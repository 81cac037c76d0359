//go:build cgo && unix

package lmdb

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
static void trim_heap(void) { malloc_trim(0); }
#else
static void trim_heap(void) {}
#endif
*/
import "C"

// trimHeap gives back the dirty pages of a large transaction. LMDB has freed most of them, but the few that it keeps lie between
// those, and glibc by itself returns only the end of a heap.
func trimHeap() { C.trim_heap() }
