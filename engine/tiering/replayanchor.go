package tiering

// SetReplayAnchor is SetAnchor for an Anchor that knows how far the replay behind Load has come. That replay still does
// not wait for room on a full disk: see Hurry.
func (s *Store) SetReplayAnchor(a Anchor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.anchor = a
}
