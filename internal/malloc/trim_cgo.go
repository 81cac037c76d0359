//go:build cgo

package malloc

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
static void trim_heap(void) { malloc_trim(0); }
#else
static void trim_heap(void) {}
#endif

#if defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 233
static size_t allocated_bytes(void) {
	struct mallinfo2 info = mallinfo2();
	return info.uordblks + info.hblkhd;
}
#else
static size_t allocated_bytes(void) { return 0; }
#endif
*/
import "C"

func trim() { C.trim_heap() }

func allocatedBytes() int64 { return int64(C.allocated_bytes()) }
