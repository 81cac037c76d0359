//go:build unix && !linux

package datadir

func isMountRoot(string) bool { return false }
