//go:build !cgo

package malloc

func trim() {}

func allocatedBytes() int64 { return 0 }
