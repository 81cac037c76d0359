package vector

import "golang.org/x/sys/cpu"

const (
	blockBytes = 64
	chunkBytes = 256 << 10
)

// Only tests change these.
var (
	hasVectors           = cpu.X86.HasAVX2 || cpu.ARM64.HasASIMD
	hasCarrylessMultiply = cpu.X86.HasPCLMULQDQ || cpu.ARM64.HasPMULL
)

// blocksOf returns how many of some bytes a kernel is to take next; 0 leaves them to plain Go. The call is also where the
// goroutine can be preempted between two chunks, for which it needs a frame of its own.
//
//go:noinline
func blocksOf(bytes int) int {
	if !hasKernels || !hasVectors {
		return 0
	}
	if bytes > chunkBytes {
		return wholeChunk()
	}
	return bytes &^ (blockBytes - 1)
}

// wholeChunk keeps blocksOf from being a leaf, whose check for preemption the compiler would leave out.
//
//go:noinline
func wholeChunk() int { return chunkBytes }
