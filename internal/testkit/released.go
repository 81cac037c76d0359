package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// ReleasedCommit is release 0.3.0, which has a lower cluster feature level than today's code.
const ReleasedCommit = "fd2c052"

// takeModules gives a release today's modules, and the one that only releases up to 0.6.0 import.
const takeModules = `cp "$2/go.mod" "$2/go.sum" .
go get github.com/KimMachineGun/automemlimit/memlimit@v1.0.2`

// releasedBuild builds the commit $1 of the tree $2 into the file "hyperkv" of the current directory. The release
// is built with today's modules, so that only those need to be served. It is not optimized, which saves compile time.
const releasedBuild = `
git -C "$2" archive -o "$PWD/source.tar" "$1"
tar -xf source.tar
` + takeModules + `
cp -R "$2/internal/liblmdb" internal
cp "$2/persist/backend/lmdb/binding_system.go" persist/backend/lmdb/binding_powerdns.go
sed -i.orig /SetSafeContext/d netio/transit.go
go build -buildvcs=false -pgo=off -tags poll_opt,lmdb_system -gcflags 'hyperkv/...=-N -l -dwarf=false' -ldflags '-s -w' -o hyperkv ./cmd/hyperkv`

// LastReleaseCommit is release 0.6.0.
const LastReleaseCommit = "0c7ac765"

// CommitWithoutSketches is release 0.5.0, the last one without sketches, suggestions and a cluster's replication stream.
const CommitWithoutSketches = "8aeb63b"

// CommitWithoutJSON is release 0.4.0, the last one that cannot read JSON documents.
const CommitWithoutJSON = "55302a5"

// lastReleaseBuild is releasedBuild for 0.4.0 and later, with the tag $3 of an LMDB binding.
const lastReleaseBuild = `
git -C "$2" archive -o "$PWD/source.tar" "$1"
tar -xf source.tar
` + takeModules + `
go build -buildvcs=false -pgo=off -tags "poll_opt,$3" -gcflags 'hyperkv/...=-N -l -dwarf=false' -ldflags '-s -w' -o hyperkv ./cmd/hyperkv`

var (
	buildReleasedOnce        = sync.OnceValues(func() (string, error) { return buildCommit(ReleasedCommit, releasedBuild) })
	buildLastReleaseOnce     = sync.OnceValues(func() (string, error) { return buildCommit(LastReleaseCommit, lastReleaseBuild) })
	buildWithoutSketchesOnce = sync.OnceValues(func() (string, error) { return buildCommit(CommitWithoutSketches, lastReleaseBuild) })
	buildWithoutJSONOnce     = sync.OnceValues(func() (string, error) { return buildCommit(CommitWithoutJSON, lastReleaseBuild) })
)

// ReleasedBinary returns the path of a hyperkv built from ReleasedCommit. The file lies beside that of Binary, and is built only
// if it is not there. The test is Lacking in a shallow clone.
func ReleasedBinary(t testing.TB) string {
	t.Helper()
	return binaryOfCommit(t, ReleasedCommit, buildReleasedOnce)
}

// LastReleaseBinary is ReleasedBinary for LastReleaseCommit.
func LastReleaseBinary(t testing.TB) string {
	t.Helper()
	return binaryOfCommit(t, LastReleaseCommit, buildLastReleaseOnce)
}

// BinaryWithoutSketches is ReleasedBinary for release 0.5.0.
func BinaryWithoutSketches(t testing.TB) string {
	t.Helper()
	return binaryOfCommit(t, CommitWithoutSketches, buildWithoutSketchesOnce)
}

// BinaryWithoutJSON is ReleasedBinary for release 0.4.0.
func BinaryWithoutJSON(t testing.TB) string {
	t.Helper()
	return binaryOfCommit(t, CommitWithoutJSON, buildWithoutJSONOnce)
}

func needCommit(t testing.TB, commit string) {
	t.Helper()
	Slow(t)
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		Lacking(t, "the test needs a clone with commit", commit, err)
	}
}

func binaryOfCommit(t testing.TB, commit string, build func() (string, error)) string {
	t.Helper()
	needCommit(t, commit)
	path, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func buildCommit(commit, script string) (string, error) {
	dir, err := binaryDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "hyperkv-"+commit)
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
	build := exec.Command("sh", "-ec", script, "sh", commit, tree, LMDBTag())
	build.Dir = source
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build hyperkv %s: %w\n%s", commit, err, out)
	}
	return path, os.Rename(filepath.Join(source, "hyperkv"), path)
}
