//go:build !amd64

package clock

const hasCounter = false

func counter() int64 { return 0 }
