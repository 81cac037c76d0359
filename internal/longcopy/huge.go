package longcopy

import (
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"time"
	"unsafe"
	"weak"
)

// HugeBytes is the capacity from which a buffer is huge.
const HugeBytes = 32 << 20

// releasePatience bounds the wait for dead buffers: the finalizers of an embedding program may be slow.
const releasePatience = time.Second

// A hugeBuffer describes a huge buffer without keeping the buffer alive.
type hugeBuffer struct {
	first    weak.Pointer[byte] // nil once the collector has found the buffer dead
	size     int
	frozen   bool          // guarded by huge.mu
	released chan struct{} // closed when the system has the pages back
}

// huge lists the huge buffers of the process that have not been released. Safe for concurrent use.
var huge struct {
	mu      sync.Mutex
	buffers []*hugeBuffer
}

// Make returns an empty slice of the given capacity. Before it allocates a huge buffer, Make releases the dead ones.
func Make(capacity int) []byte {
	if capacity < HugeBytes {
		return make([]byte, 0, capacity)
	}
	ReleaseDead(capacity)
	p := make([]byte, 0, capacity)
	b := &hugeBuffer{first: weak.Make(unsafe.SliceData(p)), size: capacity, released: make(chan struct{})}
	huge.mu.Lock()
	defer huge.mu.Unlock()
	huge.buffers = append(huge.buffers, b)
	runtime.SetFinalizer(unsafe.SliceData(p), b.release)
	return p
}

// release is the finalizer of the buffer. The runtime would return the pages much later, and could not be preempted meanwhile.
func (b *hugeBuffer) release(first *byte) {
	discardPages(unsafe.Slice(first, b.size))
	huge.mu.Lock()
	defer huge.mu.Unlock()
	huge.buffers = slices.DeleteFunc(huge.buffers, func(other *hugeBuffer) bool { return other == b })
	close(b.released)
}

// Discard returns the pages of a buffer to the system now, where the collector would take its time. The contents are lost.
func Discard(p []byte) {
	if cap(p) >= os.Getpagesize() {
		discardPages(p[:cap(p)])
	}
}

// ReleaseDead returns dead huge buffers to the system before the caller needs size bytes more. It does nothing if that size
// is not huge, or if collecting the heap takes longer than filling so many bytes.
func ReleaseDead(size int) {
	if size < HugeBytes {
		return
	}
	huge.mu.Lock()
	buffers := slices.Clone(huge.buffers)
	huge.mu.Unlock()
	if len(buffers) == 0 || scannableBytes() > uint64(size) {
		return
	}
	runtime.GC()
	dead := slices.DeleteFunc(buffers, func(b *hugeBuffer) bool { return b.first.Value() != nil })
	if len(dead) == 0 {
		return
	}
	patience := time.After(releasePatience)
	for _, b := range dead {
		select {
		case <-b.released:
		case <-patience:
			return
		}
	}
	runtime.GC() // only the collection after its finalizer frees the addresses of a buffer
}

// scannableBytes is the part of the heap that a collection has to read.
func scannableBytes() uint64 {
	sample := [1]metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
	if metrics.Read(sample[:]); sample[0].Value.Kind() != metrics.KindUint64 {
		return 0 // a name that this runtime does not know
	}
	return sample[0].Value.Uint64()
}

// HugeTotal is the size of all huge buffers that have not been released.
func HugeTotal() (bytes int) {
	huge.mu.Lock()
	defer huge.mu.Unlock()
	for _, b := range huge.buffers {
		bytes += b.size
	}
	return bytes
}

// Freeze promises that the huge buffer in which p lies is never written again. Freeze reports whether p lies in one.
func Freeze(p []byte) bool {
	if len(p) < HugeBytes {
		return false
	}
	huge.mu.Lock()
	defer huge.mu.Unlock()
	b := bufferOf(p)
	if b != nil {
		b.frozen = true
	}
	return b != nil
}

// IsFrozen reports whether p lies in a frozen buffer.
func IsFrozen(p []byte) bool {
	huge.mu.Lock()
	defer huge.mu.Unlock()
	b := bufferOf(p)
	return b != nil && b.frozen
}

// Keep returns the bytes of p in memory that never changes: p itself if p is long and lies in a frozen buffer, and otherwise a copy.
func Keep(p []byte) []byte {
	if len(p) > ChunkBytes && IsFrozen(p) {
		return slices.Clip(p)
	}
	return Clone(p)
}

// AppendOrKeep is Append, but returns Keep(src) if dst is empty and src is huge. So the caller may append to the result, but must
// neither change nor reuse a huge one.
func AppendOrKeep(dst, src []byte) []byte {
	if len(src) > min(cap(dst)-len(dst), ChunkBytes) {
		return appendOrKeep(dst, src)
	}
	return append(dst, src...)
}

func appendOrKeep(dst, src []byte) []byte {
	if len(dst) == 0 && len(src) >= HugeBytes {
		return Keep(src)
	}
	return appendChunks(dst, src)
}

// bufferOf returns the huge buffer in which p begins, nil if there is none. The caller holds huge.mu.
func bufferOf(p []byte) *hugeBuffer {
	for _, b := range huge.buffers {
		if first := b.first.Value(); first != nil && address(p)-uintptr(unsafe.Pointer(first)) < uintptr(b.size) {
			return b
		}
	}
	return nil
}
