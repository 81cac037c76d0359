//go:build !unix

package datadir

// IsMountPoint does not know.
func IsMountPoint(string) bool { return false }
