package engine

// A spareInput is the input buffer that a loop's last long command has left. The next long command takes it, from whichever client:
// its memory is resident and in the processor's cache, which that of a client's own buffer seldom is. Owned by the loop.
type spareInput struct {
	buffer []byte // empty
	used   bool   // since the last tick
}

// swap returns the buffer, and keeps another empty one instead.
func (s *spareInput) swap(other []byte) (buffer []byte) {
	buffer, s.buffer, s.used = s.buffer, other, true
	return buffer
}

// tick gives up a buffer that nobody has needed since the last tick.
func (s *spareInput) tick() {
	if !s.used {
		s.buffer = nil
	}
	s.used = false
}
