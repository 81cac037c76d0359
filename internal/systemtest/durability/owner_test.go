//go:build linux

package durability

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
)

// What root does to another user's data directory leaves it theirs: a start by that user finds
// nothing it cannot open.
func TestRootLeavesDataToItsOwner(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can be in the way")
	}
	const user = 1234
	belongs := func(what, dir string) {
		t.Helper()
		files := 0
		err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := e.Info()
			if err != nil {
				return err
			}
			files++
			if s := info.Sys().(*syscall.Stat_t); s.Uid != user || s.Gid != user {
				t.Errorf("%s: %s belongs to %d:%d", what, path, s.Uid, s.Gid)
			}
			return nil
		})
		if err != nil || files < 5 {
			t.Errorf("%s: %d files, %v", what, files, err)
		}
	}
	from := saved(t, 2)
	for what, occupied := range map[string]bool{"an empty folder": false, "a folder with data": true} {
		dir := filepath.Join(t.TempDir(), "data")
		if err := os.Mkdir(dir, 0o750); err != nil {
			t.Fatal(err)
		}
		if occupied {
			if err := os.WriteFile(filepath.Join(dir, "old"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chown(dir, user, user); err != nil {
			t.Skip(err)
		}
		systemtest.Succeeds(t, "restore", from, dir, "--force")
		belongs("restored to "+what, dir)
		systemtest.Succeeds(t, "check", dir)
		serves(t, dir, map[string]int{"b": 500, "c": 500})
		belongs("served by root", dir)
	}
}
