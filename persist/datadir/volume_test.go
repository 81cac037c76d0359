package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestMoveIntoKeepsTheTargetOfARelativeLink(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "data")
	aside := filepath.Join(dir, BeforeCluster)
	err := errors.Join(os.MkdirAll(aside, 0o700), os.Mkdir(filepath.Join(root, "disk"), 0o700),
		os.WriteFile(filepath.Join(root, "disk", "data.mdb"), nil, 0o600), os.Symlink("../disk", filepath.Join(dir, Backend)))
	if err = errors.Join(err, MoveInto(dir, Backend, aside), MoveInto(dir, Backend, aside)); err != nil {
		t.Fatal(err)
	}
	if GuessBackend(filepath.Join(aside, Backend)) != "lmdb" || OnOwnVolume(filepath.Join(dir, Backend)) {
		t.Error("the link was not moved with its target")
	}
}
