//go:build !linux

package fileguard

import "os"

func isLocal(string) bool { return false }

// PinnedPath returns the path by which a folder was opened. Only Linux has paths that follow a folder.
func PinnedPath(folder *os.File) string { return folder.Name() }
