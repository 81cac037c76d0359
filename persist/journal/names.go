package journal

import (
	"strings"

	"hyperkv/persist/wal"
)

// HoldsData reports whether a file or folder, at any depth of a journal's folder, has a name that only the journal's owner
// may write. Followers write beside those.
func HoldsData(name string) bool {
	return Owns(name) && name != FollowersFolder || wal.IsSegment(name) || name == momentsName || IsTransient(name)
}

// IsTransient reports whether a name is that of a file which only an open or killed journal has.
func IsTransient(name string) bool {
	return wal.IsSpare(name) || wal.IsStaging(name) || name == headsName ||
		wal.IsSegment(name) && strings.HasPrefix(name, wal.FilePrefix(commitShard))
}

// IsOptional reports whether a file only saves time, so that the journal goes on if there is no room for the file.
func IsOptional(name string) bool {
	return wal.IsStaging(name) || strings.HasPrefix(name, wal.FilePrefix(commitShard))
}
