package config

import (
	"strconv"
	"strings"
	"time"
)

// SavePointReached reports whether one of the points of `save` asks for a snapshot, after so many changes and so long
// after the last snapshot.
func (p *Params) SavePointReached(changes uint64, since time.Duration) bool {
	points := strings.Fields(p.String("save"))
	for i := 0; i+1 < len(points); i += 2 {
		seconds, _ := strconv.ParseInt(points[i], 10, 64)
		count, _ := strconv.ParseUint(points[i+1], 10, 64)
		if changes >= count && int64(since/time.Second) >= seconds {
			return true
		}
	}
	return false
}
