package shard

import "sync"

// backgroundReads are the goroutines on which shards read from the Backend for no client. Safe for concurrent use.
type backgroundReads struct {
	mu      sync.Mutex // guards ended, and that nothing starts afterwards
	ended   bool
	running sync.WaitGroup
}

// start runs read on a goroutine of its own, unless the set is being closed.
func (b *backgroundReads) start(read func()) (started bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended {
		b.running.Go(read)
	}
	return !b.ended
}

// EndBackgroundReads waits for the reads that shards have begun by themselves, and allows no more. It is called between
// EndFetches and Close, by a goroutine that holds no turn.
func (set *Set) EndBackgroundReads() {
	if d := set.disk.Load(); d != nil {
		d.background.mu.Lock()
		d.background.ended = true
		d.background.mu.Unlock()
		d.background.running.Wait()
	}
}
