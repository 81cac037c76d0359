//go:build race

package knn

// The race detector does not see mapped memory, so pages come from the Go heap.
func mapMemory(bytes int) ([]byte, error) { return make([]byte, bytes), nil }

// unmapMemory writes to the page, so that the race detector reports a goroutine that may still read it.
func unmapMemory(memory []byte) { clear(memory) }
