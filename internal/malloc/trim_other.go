//go:build !cgo

package malloc

func trim() {}
