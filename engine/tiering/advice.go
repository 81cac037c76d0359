package tiering

import "time"

// adviseEvery is how often the settings are looked at, which CONFIG SET may change.
const adviseEvery = time.Second

// advised is which warnings about the settings were logged, and still hold. Owned by the goroutine that runs the Store.
type advised struct {
	at                             time.Time
	unlimited, keepsKeys, noPolicy bool
}

// advise warns of settings that do less than they seem to, once each time that they come into force.
func (s *Store) advise() {
	a, p := &s.advised, s.engine.Params
	if time.Since(a.at) < adviseEvery {
		return
	}
	a.at = time.Now()
	warn := func(was *bool, is bool, text string) {
		if is && !*was {
			s.log.Warn(text)
		}
		*was = is
	}
	hasPolicy := p.String("maxmemory-policy") != "noeviction"
	warn(&a.unlimited, p.Int("maxmemory") == 0,
		"with max_memory 0, a storage backend holds every value in memory that was read or written: set a limit")
	warn(&a.keepsKeys, hasPolicy && s.cache == nil,
		"with a storage backend, eviction_policy only moves values to disk, and a full server refuses writes: for a cache, set storage_when_full to evict")
	warn(&a.noPolicy, !hasPolicy && s.cache != nil,
		"storage_when_full is evict, but eviction_policy is noeviction, so a full server refuses writes: set eviction_policy, for example to allkeys-lru")
}
