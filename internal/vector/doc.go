// Package vector has the loops over long runs of bytes that gain most from vector instructions: those of bitmaps, of
// HyperLogLog registers, of checksums, and of the distances between vectors.
//
// Each function gives whole blocks to a kernel in assembly, for AVX2 or NEON, if the processor has one. Plain Go does the
// rest, does everything on other processors, and judges the kernels in the tests. Go cannot preempt assembly, so no kernel
// gets more than chunkBytes at a time.
//
// Start with blocksOf in kernels.go, then bitmap.go.
package vector
