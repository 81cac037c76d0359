package linking

import (
	"context"
	"sync"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/internal/accounts"
)

// longFrames keeps the frames to or from one peer within accounts.LongFrames. After an outage
// each link has long frames. So the bytes by which a frame exceeds its link's buffers are counted, and no link begins a frame while
// the count is above the share. A frame of any length can therefore travel, but then travels alone.
//
// A frame counts for at most sitelink.Silence, or one node that has stopped reading would hold up the links to the other nodes of
// its site. Safe for concurrent use.
type longFrames struct {
	mu    sync.Mutex // guards what follows
	bytes int64
	// shrunk is closed when bytes fall. It is nil while no link waits.
	shrunk chan struct{}
}

// crowded returns nil if a frame may begin, and otherwise a channel that is closed when it is worth asking again.
func (f *longFrames) crowded(maxMemory int64) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.crowdedLocked(maxMemory)
}

func (f *longFrames) crowdedLocked(maxMemory int64) <-chan struct{} {
	if maxMemory == 0 || f.bytes <= accounts.LongFrames.Of(maxMemory) {
		return nil
	}
	if f.shrunk == nil {
		f.shrunk = make(chan struct{})
	}
	return f.shrunk
}

// add counts the excess of a frame that has been gathered, until end is called.
func (f *longFrames) add(excessBytes int) (end func()) {
	if excessBytes <= 0 {
		return func() {}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.addLocked(excessBytes)
}

func (f *longFrames) addLocked(excessBytes int) (end func()) {
	f.bytes += int64(excessBytes)
	remove := func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.bytes -= int64(excessBytes); f.shrunk != nil {
			close(f.shrunk)
			f.shrunk = nil
		}
	}
	overdue := time.AfterFunc(sitelink.Silence, remove)
	return func() {
		if overdue.Stop() {
			remove()
		}
	}
}

// admit is add for a frame that has yet to be received. It waits until the frame may begin.
func (f *longFrames) admit(ctx context.Context, maxMemory int64, excessBytes int) (end func(), err error) {
	if excessBytes <= 0 {
		return func() {}, nil
	}
	for end == nil && err == nil {
		f.mu.Lock()
		shrunk := f.crowdedLocked(maxMemory)
		if shrunk == nil {
			end = f.addLocked(excessBytes)
		}
		if f.mu.Unlock(); shrunk != nil {
			err = awaitClosed(ctx, shrunk)
		}
	}
	return end, err
}

func awaitClosed(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
