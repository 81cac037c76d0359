package replicated

import (
	"crypto/sha1"
	"encoding/hex"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"time"

	"hyperkv/engine"
)

// A scriptSet is the loaded scripts of a node, as a last-writer-wins set. Each SCRIPT LOAD and SCRIPT FLUSH has a stamp, and a
// script belongs to the set if it was loaded after the last flush. So nodes agree once they have heard of the same commands,
// in any order. A stamp is the time of day, and above all stamps that the node has seen. Safe for concurrent use.
type scriptSet struct {
	cache engine.Scripting

	mu       sync.Mutex       // guards what follows; taken before the lock of the cache
	loadedAt map[string]int64 // by SHA1
	summary  scriptSummary
	latest   int64 // of all stamps
}

// A scriptSummary is the same on nodes that have the same scripts.
type scriptSummary struct {
	FlushedAt int64  `json:"flushed_at"`
	Digest    uint64 `json:"digest"` // the XOR of digestOf all scripts
}

// A sharedScript is a script on its way to another node.
type sharedScript struct {
	Source   []byte `json:"source"`
	LoadedAt int64  `json:"loaded_at"`
}

func digestOf(sha string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(sha))
	return h.Sum64()
}

// stamp is called under the lock.
func (s *scriptSet) stamp() int64 {
	s.latest = max(s.latest+1, time.Now().UnixMicro())
	return s.latest
}

// add is called under the lock, with a stamp after the last flush.
func (s *scriptSet) add(sha string, at int64) {
	if s.loadedAt == nil {
		s.loadedAt = map[string]int64{}
	}
	if !s.has(sha) {
		s.summary.Digest ^= digestOf(sha)
	}
	s.loadedAt[sha], s.latest = max(s.loadedAt[sha], at), max(s.latest, at)
}

// has is called under the lock.
func (s *scriptSet) has(sha string) bool { return s.loadedAt[sha] != 0 }

// flushAt is called under the lock.
func (s *scriptSet) flushAt(at int64) {
	if at <= s.summary.FlushedAt {
		return
	}
	before := s.loadedAt
	s.loadedAt, s.summary, s.latest = nil, scriptSummary{FlushedAt: at}, max(s.latest, at)
	for sha, loadedAt := range before {
		if loadedAt > at {
			s.add(sha, loadedAt)
		}
	}
	s.cache.Flush(s.has)
}

// loadHere notes a SCRIPT LOAD of this node.
func (s *scriptSet) loadHere(sha, source string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(sha, s.stamp())
	if _, cached := s.cache.Source([]byte(sha)); !cached { // another node's flush has come in between
		_ = s.cache.Load(source) // which has succeeded a moment ago
	}
}

// flushHere is a SCRIPT FLUSH of this node.
func (s *scriptSet) flushHere() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushAt(s.stamp())
}

// mergeFlush takes in the last flush that another node knows.
func (s *scriptSet) mergeFlush(at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushAt(at)
}

// merge takes in a script of another node. A script that the cache refuses belongs to the set all the same, or it would be
// sent again and again.
func (s *scriptSet) merge(script sharedScript) (refusal error) {
	if script.LoadedAt <= s.summarize().FlushedAt {
		return nil
	}
	sum := sha1.Sum(script.Source)
	sha := hex.EncodeToString(sum[:])
	refusal = s.cache.Load(string(script.Source)) // without the lock, which event loops take
	s.mu.Lock()
	defer s.mu.Unlock()
	if script.LoadedAt <= s.summary.FlushedAt { // a flush has come in between
		s.cache.Flush(s.has)
		return nil
	}
	s.add(sha, script.LoadedAt)
	if _, cached := s.cache.Source([]byte(sha)); !cached && refusal == nil { // an older flush has come in between
		refusal = s.cache.Load(string(script.Source))
	}
	return refusal
}

func (s *scriptSet) summarize() scriptSummary {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.summary
}

func (s *scriptSet) all() (shas []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.loadedAt))
}

// lacking returns those of the given scripts that the set lacks.
func (s *scriptSet) lacking(shas []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(shas, s.has)
}

// find returns a script, unless it has been flushed or the cache has refused it.
func (s *scriptSet) find(sha string) (script sharedScript, found bool) {
	s.mu.Lock()
	at := s.loadedAt[sha]
	s.mu.Unlock()
	source, cached := s.cache.Source([]byte(sha))
	return sharedScript{[]byte(source), at}, cached && at != 0
}
