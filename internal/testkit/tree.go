package testkit

import (
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// moduleRoot is the folder with the go.mod of the tree under test.
var moduleRoot = sync.OnceValues(func() (string, error) {
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("go env GOMOD: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(goMod))), nil
})

// DependOnTree makes go test drop this package's cached result when any file of the module changes.
//
// go test knows what a test imports and which files the test's own process opens, but not what a
// subprocess reads. So every test that has the tree built or read by another program calls DependOnTree,
// as Binary does. A call in TestMain would not count: go test records only what is opened during m.Run.
func DependOnTree(t testing.TB) {
	t.Helper()
	if err := listTree(); err != nil {
		t.Fatal(err)
	}
}

// listTree opens each folder of the module. go test then records name, size and time of each entry.
var listTree = sync.OnceValue(func() error {
	root, err := moduleRoot()
	if err != nil {
		return err
	}
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch relative, _ := filepath.Rel(root, path); relative {
		case ".git", "bin", "data", "dist":
			if entry.IsDir() {
				return fs.SkipDir
			}
		}
		return err
	})
})
