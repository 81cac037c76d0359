package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// LastReleaseCommit is release 0.6.0, the only earlier version that runs beside this one. Tests know older releases by their stored data.
const LastReleaseCommit = "0c7ac765"

// lastReleaseModule is the module that only the last release imports.
const lastReleaseModule = "github.com/KimMachineGun/automemlimit@v1.0.1"

// DownloadLastRelease is for a TestMain that is about to leave the network, after which LastReleaseBinary could download nothing.
func DownloadLastRelease() {
	download := exec.Command("go", "mod", "download", lastReleaseModule)
	download.Dir = os.TempDir() // outside our module, whose go.sum is to stay as it is
	_ = download.Run()          // a test that needs the module fails with the reason
}

// lastReleaseBuild builds the commit $1 of the tree $2, with the tag $3 of an LMDB binding, into the file "hyperkv" of the current
// directory. The release is built with today's modules and one of its own, so that only those need to be served. It is not
// optimized, which saves compile time.
const lastReleaseBuild = `
git -C "$2" archive -o "$PWD/source.tar" "$1"
tar -xf source.tar
cp "$2/go.mod" "$2/go.sum" .
git -C "$2" show "$1:go.sum" >> go.sum
go mod edit -require ` + lastReleaseModule + `
go build -buildvcs=false -pgo=off -tags "poll_opt,$3" -gcflags 'hyperkv/...=-N -l -dwarf=false' -ldflags '-s -w' -o hyperkv ./cmd/hyperkv`

var buildLastReleaseOnce = sync.OnceValues(buildLastRelease)

// LastReleaseBinary returns the path of a hyperkv built from LastReleaseCommit. The file lies beside that of Binary, and is built only
// if it is not there. The test is Lacking in a shallow clone.
func LastReleaseBinary(t testing.TB) string {
	t.Helper()
	Slow(t)
	if err := exec.Command("git", "cat-file", "-e", LastReleaseCommit+"^{commit}").Run(); err != nil {
		Lacking(t, "the test needs a clone with commit", LastReleaseCommit, err)
	}
	path, err := buildLastReleaseOnce()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func buildLastRelease() (string, error) {
	dir, err := binaryDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "hyperkv-"+LastReleaseCommit)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	tree, err := moduleRoot()
	if err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(dir, "release-*")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	build := exec.Command("sh", "-ec", lastReleaseBuild, "sh", LastReleaseCommit, tree, LMDBTag())
	build.Dir = source
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build hyperkv %s: %w\n%s", LastReleaseCommit, err, out)
	}
	return path, os.Rename(filepath.Join(source, "hyperkv"), path)
}
