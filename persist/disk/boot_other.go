//go:build !linux

package disk

// Boot is "", since it cannot be told here whether the machine has started again.
func Boot(string) string { return "" }
