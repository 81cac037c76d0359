package longcopy

import (
	"runtime"
	"slices"
	"unsafe"
)

// ChunkBytes is the most that is copied or cleared between two yields: under a millisecond, page faults included.
const ChunkBytes = 1 << 20

// SlackBytes is the least room that a long slice has left after it has grown, so that the builtin append may add a few bytes.
const SlackBytes = 4 << 10

// yield is replaced by tests.
var yield = runtime.Gosched

// Copy is the builtin copy. The slices may overlap.
func Copy(dst, src []byte) int {
	if len(src) > ChunkBytes {
		return copyChunks(dst, src)
	}
	return copy(dst, src)
}

func copyChunks(dst, src []byte) int {
	n := min(len(dst), len(src))
	if address(dst) == address(src) {
		return n
	}
	backwards := address(dst)-address(src) < uintptr(n) // dst begins inside src
	for done := 0; done < n; done += ChunkBytes {
		from, to := done, min(done+ChunkBytes, n)
		if backwards {
			from, to = n-to, n-from
		}
		copy(dst[from:to], src[from:to])
		yield()
	}
	return n
}

func address(p []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(p))) }

// Clear is the builtin clear.
func Clear(p []byte) {
	for ; len(p) > ChunkBytes; p = p[ChunkBytes:] {
		clear(p[:ChunkBytes])
		yield()
	}
	clear(p)
}

// Append is the builtin append.
func Append(dst, src []byte) []byte {
	if len(src) > min(cap(dst)-len(dst), ChunkBytes) {
		return appendChunks(dst, src)
	}
	return append(dst, src...)
}

func appendChunks(dst, src []byte) []byte {
	if len(dst)+len(src) <= ChunkBytes {
		return append(dst, src...)
	}
	grown := Grow(dst, len(src))[:len(dst)+len(src)]
	Copy(grown[len(dst):], src)
	return grown
}

// AppendAll appends parts to dst, and also yields between short parts.
func AppendAll(dst []byte, parts [][]byte) []byte {
	yielded := len(dst)
	for _, part := range parts {
		if dst = Append(dst, part); len(dst)-yielded >= ChunkBytes {
			yielded = len(dst)
			yield()
		}
	}
	return dst
}

// Clone is bytes.Clone.
func Clone(p []byte) []byte {
	if p == nil {
		return nil
	}
	return Append([]byte{}, p)
}

// Grow is slices.Grow.
func Grow(p []byte, n int) []byte {
	switch {
	case n <= cap(p)-len(p):
		return p
	case len(p)+n <= ChunkBytes:
		return slices.Grow(p, n)
	}
	return WithCapacity(p, len(p)+n+max(len(p)/4, SlackBytes))
}

// trustFactor is how many times the bytes that have arrived GrowToward allocates at most.
const trustFactor = 32

// GrowToward is Grow for a slice that somebody has announced to reach total bytes. An honest total costs few copies, and a
// false one no more memory than is proportional to the bytes that are there.
func GrowToward(p []byte, n, total int) []byte {
	if n <= cap(p)-len(p) {
		return p
	}
	need := len(p) + n
	return WithCapacity(p, max(need, min(total, trustFactor*need)))
}

// WithCapacity returns a copy of p that has the given capacity, which is at least len(p).
func WithCapacity(p []byte, capacity int) []byte {
	grown := Make(capacity)[:len(p)]
	Copy(grown, p)
	return grown
}
