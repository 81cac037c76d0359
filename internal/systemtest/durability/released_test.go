package durability

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

// Data directories of earlier versions open whole, on as many shards as they were written
// by, on fewer and on more, and are whole again after what this version has made of them.
// testdata/released has a folder for each version whose files differ from those before, named by
// its commit: archives of data directories, and what DEBUG DIGEST said of them then.
func TestReleasedData(t *testing.T) {
	archives, err := filepath.Glob("testdata/released/*/*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("data of earlier versions: %q %v", archives, err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(archive, ".tar.gz")
		digest, err := os.ReadFile(name + ".digest")
		if err != nil {
			t.Fatal(err)
		}
		want := strings.TrimSpace(string(digest))
		for _, shards := range []int{1, 3, 4} {
			t.Run(fmt.Sprintf("%s/%s on %d", filepath.Base(filepath.Dir(name)), filepath.Base(name), shards), func(t *testing.T) {
				dir := filepath.Join(unpack(t, archive), filepath.Base(name))
				if out, code := systemtest.Run(t, "check", dir); code != 0 || !strings.HasSuffix(out, ": ok\n") {
					t.Errorf("check: exit code %d, %s", code, out)
				}
				for _, life := range []string{"first", "second"} {
					s := systemtest.StartDurable(t, dir, "everysec", shards, "--enable-debug-command", "yes")
					testkit.Expect(t, testkit.Connect(t, s), want, "DEBUG", "DIGEST")
					if t.Failed() {
						t.Fatalf("in its %s life\n%s", life, s.Log())
					}
					s.Kill()
					if len(systemtest.Files(t, dir, "journal/"+datadir.OriginName)) == 0 {
						t.Errorf("after its %s life, the journal has no origin", life)
					}
				}
			})
		}
	}
}

// unpack writes what an archive holds into a folder of its own, and returns that.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	compressed, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for files := tar.NewReader(compressed); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatalf("%s: %v", archive, err)
		}
		path := filepath.Join(dir, filepath.FromSlash(head.Name))
		if head.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o750)
		} else {
			var content []byte
			if content, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(path, content, 0o640)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
