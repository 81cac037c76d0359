//go:build cgo

package process

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
static void bound_arenas(void) { mallopt(M_ARENA_MAX, 4); }
#else
static void bound_arenas(void) {}
#endif
*/
import "C"

// In a binary with cgo, glibc gives each new thread a malloc arena of its own, which takes 64 MiB of address
// space. Under `ulimit -v`, two new threads would use up the room that shard/ds leaves to the Go heap, and the
// runtime would end the process where a command should have answered OOM. The first threads of the runtime
// already have as many arenas as are allowed here, so a later thread costs only its stack.
func init() { C.bound_arenas() }
