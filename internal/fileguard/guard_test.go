package fileguard

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"hyperkv/persist/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newGuard(t *testing.T) (g *Guard, dir string) {
	dir = filepath.Join(t.TempDir(), "files")
	g = New(Options{Roots: []string{dir}, Owns: func(path string) bool { return strings.HasPrefix(filepath.Base(path), "own") }})
	must(t, g.MakeDir(dir))
	return g, dir
}

// No scan comes between the other program and the owner's next change.
func TestNoChangeReachesAnOlderCopy(t *testing.T) {
	ways := map[string]func(path string, copied []byte) error{
		"in place": func(path string, copied []byte) error { return os.WriteFile(path, copied, 0o600) },
		"renamed": func(path string, copied []byte) error {
			return errors.Join(os.WriteFile(path+"~", copied, 0o600), os.Rename(path+"~", path))
		},
		"folder": func(path string, copied []byte) error {
			dir := filepath.Dir(path)
			return errors.Join(os.Rename(dir, dir+"~"), os.Mkdir(dir, 0o700), os.WriteFile(path, copied, 0o600))
		},
	}
	changes := map[string]func(g *Guard, f disk.File, path string){
		"write":    func(_ *Guard, f disk.File, _ string) { _, _ = f.WriteAt([]byte("third"), 7000) },
		"truncate": func(_ *Guard, f disk.File, _ string) { _ = f.Truncate(10) },
		"reserve":  func(_ *Guard, f disk.File, _ string) { _ = f.Reserve(1 << 20) },
		"remove":   func(g *Guard, _ disk.File, path string) { _ = g.Remove(path) },
		"replace":  func(g *Guard, _ disk.File, path string) { _ = disk.Replace(g, path, []byte("new")) },
	}
	for way, putBack := range ways {
		for name, change := range changes {
			g, dir := newGuard(t)
			path := filepath.Join(dir, "own")
			f, err := g.Create(path)
			must(t, err)
			must(t, f.Reserve(16<<10))
			_, err = f.WriteAt([]byte("first"), 5000)
			must(t, err)
			copied, err := os.ReadFile(path)
			must(t, err)
			_, err = f.WriteAt(append([]byte("second"), make([]byte, 100)...), 6000)
			must(t, errors.Join(err, putBack(path, copied)))
			change(g, f, path)
			if now, _ := os.ReadFile(path); !bytes.Equal(now, copied) || g.Scan().Foreign == nil {
				t.Errorf("%s, %s: the copy is changed, or not found: %v", way, name, g.Scan())
			}
			must(t, f.Close())
		}
	}
}

func TestAScanDoesNotMistakeTheOwnersChanges(t *testing.T) {
	g, dir := newGuard(t)
	var owners sync.WaitGroup
	for i := range 3 {
		owners.Go(func() {
			folder := filepath.Join(dir, fmt.Sprint("own", i))
			path := filepath.Join(folder, "own")
			for range 20 {
				if err := errors.Join(g.MakeDir(folder), disk.Replace(g, path, []byte("a")), disk.Replace(g, path, make([]byte, 5000)),
					g.Remove(path), g.RemoveDir(folder)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { owners.Wait(); close(done) }()
	for {
		if found := g.Scan(); found.Foreign != nil || len(found.Damaged)+len(found.Missing) > 0 {
			t.Error(found)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}

func TestAMappingDoesNotWriteIntoACopy(t *testing.T) {
	g, dir := newGuard(t)
	path, other := filepath.Join(dir, "own"), bytes.Repeat([]byte("b"), 4096)
	f, err := g.Create(path)
	must(t, err)
	defer f.Close()
	_, err = f.WriteAt(bytes.Repeat([]byte("a"), len(other)), 0)
	must(t, err)
	m, err := f.(disk.MappableFile).Map(len(other))
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	}
	must(t, err)
	defer m.Close()
	_, err = m.WriteAt([]byte("first"), 100)
	must(t, errors.Join(err, g.Scan().Foreign, os.WriteFile(path, other, 0o600)))
	if _, err = m.WriteAt([]byte("second"), 200); err == nil || g.Scan().Foreign == nil {
		t.Errorf("the write says %v, and the scan %v", err, g.Scan())
	}
}
