package tiering

import "hyperkv/persist/backend"

// VerifyFiles is that of a backend.FileVerifier, and nil for any other backend.
func (s *Store) VerifyFiles() error {
	if b, can := s.backend.(backend.FileVerifier); can {
		return b.VerifyFiles()
	}
	return nil
}
