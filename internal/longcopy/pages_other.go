//go:build !linux

package longcopy

// discardPages leaves the pages to the runtime.
func discardPages([]byte) {}
