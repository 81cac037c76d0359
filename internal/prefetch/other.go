//go:build !amd64 && !arm64

package prefetch

import "unsafe"

// Lines has no effect where it is not implemented.
func Lines(p unsafe.Pointer, n int) {}
