package engine

import (
	"sync"

	"hyperkv/resp"
	"hyperkv/shard"
)

// scriptErrorKinds are the first words of the errors that scripts have made up. Each has a counter in INFO
// errorstats and a series in the metrics until CONFIG RESETSTAT, so their number is bounded. The server's own
// errors are always counted under their own words. Safe for concurrent use.
type scriptErrorKinds struct {
	mu    sync.Mutex
	known map[string]struct{}
}

// scriptErrorKindsMax is as in Redis. Errors of further kinds count as ERR.
const scriptErrorKindsMax = 128

// countedAs returns the error under whose first word an error of a script is counted.
func (k *scriptErrorKinds) countedAs(err error) error {
	kind := shard.ErrorPrefix(err)
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, known := k.known[kind]; !known {
		if len(k.known) >= scriptErrorKindsMax {
			return resp.Error("ERR")
		}
		if k.known == nil {
			k.known = map[string]struct{}{}
		}
		k.known[kind] = struct{}{}
	}
	return err
}

func (k *scriptErrorKinds) reset() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known = nil
}
