package ds

import (
	"unsafe"

	"hyperkv/internal/prefetch"
)

// Prefetch asks for the cache lines of n bytes at p, at least one, and does not wait
// for them. Unlike a read it holds up nothing, so many of them overlap.
func Prefetch(p unsafe.Pointer, n int) { prefetch.Lines(p, n) }
