//go:build linux

package packaging

import (
	"flag"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
)

var (
	release = flag.Bool("release", false, "run TestRelease, which compiles the server three times")
	profile = flag.String("profile", "cmd/hyperkv/workloads.pgo", "the profile that it compiles with; off takes less time")
)

// elsewhere is what differs between two people who build the same commit.
const elsewhere = `umask 077; chmod -R go= .; find . -exec touch -d 2001-02-03 {} +
mkdir ../"tmp$$"; export TMPDIR="$PWD/../tmp$$" TZ=Asia/Tokyo`

func sameBytes(t *testing.T, a, b build) {
	t.Helper()
	run(t, b.dir+"/dist", "sha256sum", "--check", "SHA256SUMS")
	if one, other := systemtest.Read(t, a.dir, "dist/SHA256SUMS"), systemtest.Read(t, b.dir, "dist/SHA256SUMS"); one != other {
		t.Errorf("two builds differ:\n%s\n%s", one, other)
	}
}

// The build cache spares the second compile; TestRelease does without it.
func TestReproducible(t *testing.T) {
	t.Parallel()
	first := current(t)
	second, err := makePackages("another clone", elsewhere)
	must(t, err)
	sameBytes(t, first, second)
	if changes := run(t, first.dir, "git", "status", "--porcelain"); changes != "" {
		t.Errorf("the clone is not clean any more:\n%s", changes)
	}
}

func TestRelease(t *testing.T) {
	if !*release {
		t.Skip("needs -release")
	}
	repository(t)
	all := []string{"ARCHS=amd64 arm64", "FORMATS=tar deb rpm wheel", "PROFILE=" + *profile}
	fetch := "deploy/package/fetch-libraries " + map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH] + "\n"
	makeFirst := sync.OnceValues(func() (build, error) { return makePackages("release", fetch, all...) })
	t.Run("starts", func(t *testing.T) {
		t.Parallel()
		first, err := makeFirst()
		must(t, err)
		t.Log("\n" + systemtest.Read(t, first.dir, "dist/SHA256SUMS"))
		startsOn(t, first, "amd64", "x86_64")
		startsOn(t, first, "arm64", "aarch64")
	})
	t.Run("another clone", func(t *testing.T) {
		t.Parallel()
		first, err := makeFirst()
		must(t, err)
		second, err := makePackages("release again", fetch+elsewhere, all...)
		must(t, err)
		sameBytes(t, first, second)
	})
	t.Run("empty build cache", func(t *testing.T) {
		t.Parallel()
		anew, err := makePackages("release anew", elsewhere, append(slices.Clone(all), "ARCHS="+runtime.GOARCH, "GOCACHE="+t.TempDir())...)
		must(t, err)
		first, err := makeFirst()
		must(t, err)
		systemtest.Contains(t, systemtest.Read(t, first.dir, "dist/SHA256SUMS"), strings.SplitAfter(systemtest.Read(t, anew.dir, "dist/SHA256SUMS"), "\n")...)
	})
}

// startsOn runs the binary for an architecture, which Go and rpm have different names for.
func startsOn(t *testing.T, b build, arch, machine string) {
	t.Helper()
	systemtest.Contains(t, run(t, "", "rpm", "--dbpath", t.TempDir(), "-qp", "--queryformat", "%{ARCH}", b.file(t, machine+".rpm")), machine)
	dir := t.TempDir()
	run(t, "", "dpkg-deb", "--extract", b.file(t, arch+".deb"), dir)
	words := []string{dir + "/usr/bin/hyperkv"}
	if arch != runtime.GOARCH {
		words = append([]string{"qemu-" + machine}, words...)
	}
	systemtest.Contains(t, run(t, "", append(words, "version")...), "linux/"+arch)
	for _, backend := range []string{"memory", "lmdb", "rocksdb"} {
		// qemu keeps a record for each page that is mapped, and LMDB would map a terabyte.
		s, c := serve(t, t.TempDir(), syscall.SysProcAttr{}, append(words, "--storage-backend", backend, "--storage-max-disk", "1gb")...)
		setAndGet(t, c)
		s.Stop()
	}
}

// What cannot be done is said before anything is compiled or written.
func TestBadRequests(t *testing.T) {
	t.Parallel()
	dir, to := t.TempDir(), t.TempDir()
	run(t, "", "git", "clone", "-q", repository(t), dir)
	f := func(want string, words ...string) {
		t.Helper()
		if out, err := try(dir, words...); err == nil || !strings.Contains(out, want) {
			t.Errorf("%q: %v, want %q:\n%s", words, err, want, out)
		}
	}
	here := "ARCHS=" + runtime.GOARCH
	f("ARCHS and WITHOUT_ROCKSDB can have amd64 and arm64, not mips", "make", "package", "ARCHS=mips")
	f("FORMATS can have tar, deb, rpm and wheel, not apk", "make", "package", here, "FORMATS=apk")
	f("nosuch is not Python 3.11", "make", "package", here, "FORMATS=wheel", "PYTHON=nosuch")
	f("nosuch is missing: install g++, or leave RocksDB out with WITHOUT_ROCKSDB=", "make", "package", here, "CXX=nosuch")
	f("/nosuch is missing: set ROCKSDB_LICENSE", "make", "package", here, "ROCKSDB_LICENSE=/nosuch")
	f("VERSION must be like 1.2.3", "make", "package", here, "FORMATS=tar", "VERSION=v1 beta")
	f("set SOURCE_DATE_EPOCH", "make", "package", here, "FORMATS=tar", "GIT_DIR="+to)
	f("PREFIX must be an absolute path", "env", "DESTDIR="+to, "PREFIX=here", "deploy/install")
	f("PREFIX cannot have", "env", "DESTDIR="+to, `PREFIX=/a"b`, "deploy/install")
	f(`run "make build" first`, "env", "DESTDIR="+to, "deploy/install")
	f("name the PREFIX", "make", "uninstall", "DESTDIR="+to)
	f("usage: ", "env", "DESTDIR="+to, "deploy/install", "--help")
	if left := run(t, to, "ls"); left != "" || exists(dir+"/dist") {
		t.Errorf("something was written: %s", left)
	}
}
