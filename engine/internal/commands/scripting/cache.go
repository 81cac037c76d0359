package scripting

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/tenantshare"
	"hyperkv/internal/accounts"
	"hyperkv/resp"
)

// cache keeps scripts. Those that only EVAL has brought go when they are too many or too large, the longest
// unused first. Safe for concurrent use; machines look here only for what they have not met.
type cache struct {
	mu       sync.RWMutex
	bySource map[string]*script
	bySHA    map[string]*script
	bytes    int                  // of sources and programs
	total    *atomic.Int64        // what they occupy, here and elsewhere
	passing  map[*script]struct{} // those that SCRIPT LOAD has not brought
	evicted  uint64
	// passingBytes is the part of bytes that the passing scripts have.
	passingBytes int
	maxMemory    *atomic.Int64     // of the server
	owners       map[string]*usage // by Share.Tenant

	// clock goes on with each new script. To note when one was used costs nothing while no new
	// ones come.
	clock atomic.Uint64
}

// usage is what one tenant has in the cache, or all other clients together. Guarded by the cache.
type usage struct{ loadedBytes, passingBytes, passing int }

const (
	// passingMax is how many scripts are kept that only EVAL has brought, as in Redis 7.4.
	passingMax = 500
	// passingBytesMax is how much they may occupy together.
	passingBytesMax = 256 << 20
	// scriptRoom is about what a script takes up beside its source and its program.
	scriptRoom = 256
)

const errCacheFull resp.Error = "OOM the scripts of SCRIPT LOAD would take more than a quarter of max_memory: remove them with SCRIPT FLUSH"

func newCache(total, maxMemory *atomic.Int64) *cache {
	c := &cache{total: total, maxMemory: maxMemory, owners: map[string]*usage{}}
	c.flush(keepNone)
	return c
}

// share is how much the loaded scripts may occupy, and the passing ones too.
func (c *cache) share() int {
	if limit := c.maxMemory.Load(); limit > 0 {
		return int(accounts.CachedScripts.Of(limit))
	}
	return math.MaxInt
}

// named finds a script by its SHA1, nil if it is not there.
func (c *cache) named(sha []byte) *script {
	if len(sha) != 40 {
		return nil
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	if s := c.bySHA[string(sha)]; s != nil {
		return s
	}
	return c.bySHA[strings.ToLower(string(sha))]
}

// written finds a script by its source, and compiles it if it is not there. With load it stays.
// source is not used after the first pause of bounds.
func (c *cache) written(source []byte, load bool, bounds compileBounds) (*script, error) {
	c.mu.RLock()
	s := c.bySource[string(source)]
	known := s != nil && s.program != nil && (s.loaded || !load) && slices.Contains(s.senders, bounds.share.Owner)
	c.mu.RUnlock()
	if known {
		return s, nil
	}
	if s == nil || s.program == nil {
		var err error
		if s, err = compile(string(source), bounds); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	there := c.bySource[s.source]
	if load && (there == nil || !there.loaded) && c.loadedBytes()+s.bytes > c.share() {
		return nil, errCacheFull
	}
	owner := c.usageOf(bounds.share)
	if most := bounds.share.Bytes; load && (there == nil || !there.loaded) && most > 0 && owner.loadedBytes+s.bytes > most {
		return nil, resp.Error("OOM the scripts of SCRIPT LOAD would take more than a quarter of 'maxmemory' of " + bounds.share.Tenant + ": use EVAL")
	}
	if there != nil && there.program == nil {
		c.remove(there)
		there = nil
	}
	if there != nil {
		s = there
	} else {
		if s.gone.Load() { // it was forgotten meanwhile
			s = &script{source: s.source, sha: s.sha, program: s.program, bytes: s.bytes, flags: s.flags, declared: s.declared}
		}
		c.add(s, owner)
	}
	if load && !s.loaded {
		c.endPassing(s)
		s.loaded, s.owner = true, owner
		owner.loadedBytes += s.bytes + scriptRoom
	}
	if !slices.Contains(s.senders, bounds.share.Owner) {
		s.senders = append(s.senders, bounds.share.Owner)
	}
	c.trim(s, bounds.share)
	return s, nil
}

func (c *cache) usageOf(share tenantshare.Share) *usage {
	if c.owners[share.Tenant] == nil {
		c.owners[share.Tenant] = new(usage)
	}
	return c.owners[share.Tenant]
}

// addUncompiled keeps a source as one that EVAL has brought, without compiling it. written replaces the script by one
// with a program.
func (c *cache) addUncompiled(source []byte, share tenantshare.Share) {
	c.mu.RLock()
	known := c.bySource[string(source)] != nil
	c.mu.RUnlock()
	if known {
		return
	}
	s, _, err := newScript(string(source))
	if err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource[s.source] == nil {
		c.add(s, c.usageOf(share))
		c.trim(s, share)
	}
}

// trim evicts the scripts that are too many, other than the one to keep. Whoever has most loses its scripts first.
func (c *cache) trim(keep *script, share tenantshare.Share) {
	for own := c.usageOf(share); share.Bytes > 0 && own.passing > 1 && own.passingBytes > share.Bytes; {
		c.evict(keep, func(u, than *usage) bool { return u == own })
	}
	for len(c.passing) > passingMax {
		c.evict(keep, func(u, than *usage) bool { return u.passing > than.passing })
	}
	for len(c.passing) > 1 && c.passingBytes > min(c.share(), passingBytesMax) {
		c.evict(keep, func(u, than *usage) bool { return u.passingBytes > than.passingBytes })
	}
}

// loadedBytes is what the scripts of SCRIPT LOAD occupy.
func (c *cache) loadedBytes() int {
	return c.bytes - c.passingBytes + (len(c.bySHA)-len(c.passing))*scriptRoom
}

func (c *cache) add(s *script, owner *usage) {
	s.used.Store(c.clock.Add(1))
	c.bySource[s.source], c.bySHA[s.sha] = s, s
	c.occupy(s.bytes, 1)
	c.passing[s] = struct{}{}
	c.passingBytes += s.bytes
	s.owner = owner
	owner.passing++
	owner.passingBytes += s.bytes
}

// endPassing takes a script off those that only EVAL has brought.
func (c *cache) endPassing(s *script) {
	delete(c.passing, s)
	c.passingBytes -= s.bytes
	s.owner.passing--
	s.owner.passingBytes -= s.bytes
}

// occupy counts scripts that come or go.
func (c *cache) occupy(bytes, scripts int) {
	c.bytes += bytes
	c.total.Add(int64(bytes + scripts*scriptRoom))
}

// evict lets go of a script other than the one to keep: of the owner that loses sooner than all others, the script that was not
// used for longest.
func (c *cache) evict(keep *script, losesSooner func(u, than *usage) bool) {
	var oldest *script
	for s := range c.passing {
		switch {
		case s == keep:
		case oldest == nil, s.owner == oldest.owner && s.used.Load() < oldest.used.Load(), s.owner != oldest.owner && losesSooner(s.owner, oldest.owner):
			oldest = s
		}
	}
	c.remove(oldest)
	c.evicted++
}

// remove forgets a script.
func (c *cache) remove(s *script) {
	delete(c.bySource, s.source)
	delete(c.bySHA, s.sha)
	if s.loaded {
		s.owner.loadedBytes -= s.bytes + scriptRoom
	} else {
		c.endPassing(s)
	}
	c.occupy(-s.bytes, -1)
	s.gone.Store(true)
}

// touch notes that a script is used.
func (c *cache) touch(s *script) {
	if now := c.clock.Load(); s.used.Load() != now {
		s.used.Store(now)
	}
}

// sentBy reports whether a tenant has sent the source of a script.
func (c *cache) sentBy(s *script, owner string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Contains(s.senders, owner)
}

// flushOf forgets the scripts that only one tenant has sent.
func (c *cache) flushOf(owner string, keepLoaded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.bySHA {
		if at := slices.Index(s.senders, owner); at >= 0 && !(s.loaded && keepLoaded) {
			if s.senders = slices.Delete(s.senders, at, at+1); len(s.senders) == 0 {
				c.remove(s)
			}
		}
	}
}

func keepNone(string) bool { return false }

// flush forgets all scripts but the loaded ones that keep names by their SHA1.
func (c *cache) flush(keep func(sha string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.bySHA
	c.occupy(-c.bytes, -len(c.bySHA))
	c.passingBytes = 0
	for _, owner := range c.owners {
		*owner = usage{}
	}
	c.bySource, c.bySHA, c.passing = map[string]*script{}, map[string]*script{}, map[*script]struct{}{}
	for sha, s := range all {
		if s.loaded && keep(sha) {
			c.bySource[s.source], c.bySHA[sha] = s, s
			c.occupy(s.bytes, 1)
			s.owner.loadedBytes += s.bytes + scriptRoom
		} else {
			s.gone.Store(true)
		}
	}
}
