//go:build unix

package origin

import (
	"time"

	"golang.org/x/sys/unix"
)

// linkMadeAt returns the change time of a link, which no copy can preserve.
func linkMadeAt(link string) time.Time {
	var stat unix.Stat_t
	if unix.Lstat(link, &stat) != nil {
		return time.Time{}
	}
	return time.Unix(stat.Ctim.Unix())
}
