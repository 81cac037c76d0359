package shell

import "path/filepath"

// QuoteAbs is Quote of the absolute path, for a command that is pasted in another directory than the server's.
func QuoteAbs(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return Quote(Path(path))
}
