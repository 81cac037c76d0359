package process

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyAStalePIDFileIsOverwritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	for text, overwritten := range map[string]bool{"": true, "4711\n": true, "\x00\x00\x00": true, "port: 6379\n": false, strings.Repeat("1\n", 100): false} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		remove, err := writePIDFile(path)
		if err == nil {
			if _, err := writePIDFile(path); !errors.Is(err, errPIDFileInUse) {
				t.Errorf("a second server got the PID file: %v", err)
			}
			remove()
		}
		if now, _ := os.ReadFile(path); (err == nil) != overwritten || !overwritten && string(now) != text {
			t.Errorf("%q became %q: %v", text, now, err)
		}
	}
}
