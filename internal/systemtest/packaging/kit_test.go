//go:build linux

package packaging

import (
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

const tree = "../../.."

// shared is the folder of what several tests use.
var shared string

func TestMain(m *testing.M) {
	var err error
	if shared, err = os.MkdirTemp("", "hyperkv-packaging-"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(shared)
	// Neither a make that runs these tests nor its user has a say in what they make, and where.
	for _, name := range strings.Fields("MAKEFLAGS MAKELEVEL ARCHS BIN DESTDIR DIST FORMATS PREFIX SOURCE_DATE_EPOCH VERSION WITHOUT_ROCKSDB " +
		"GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE KVSTORE_BACKENDS KVSTORE_BINARY KVSTORE_BUILD_SERVER PYTHONPATH") {
		os.Unsetenv(name)
	}
	os.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	m.Run()
}

func need(t *testing.T, programs ...string) {
	t.Helper()
	testkit.DependOnTree(t)
	for _, program := range programs {
		testkit.Program(t, program)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try runs a program in a folder and returns all that it says.
func try(dir string, words ...string) (string, error) {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%s", words, err, out)
	}
	return string(out), err
}

func run(t *testing.T, dir string, words ...string) string {
	t.Helper()
	out, err := try(dir, words...)
	must(t, err)
	return out
}

func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o755))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// only is the one file that fits a pattern.
func only(t *testing.T, pattern ...string) string {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(pattern...))
	if len(files) != 1 {
		t.Fatalf("%s: %q", filepath.Join(pattern...), files)
	}
	return files[0]
}

// repository is a git repository whose branch main has this tree, with what is not committed yet.
func repository(t *testing.T) string {
	t.Helper()
	need(t, "git", "make")
	if !exists(tree + "/.git") {
		testkit.Lacking(t, "this tree is no git checkout")
	}
	dir, err := makeRepository()
	must(t, err)
	return dir
}

var makeRepository = sync.OnceValues(func() (string, error) {
	dir := filepath.Join(shared, "hyperkv.git")
	names, err := try(tree, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return "", err
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(names, "\x00"), "\x00") {
		info, err := os.Stat(filepath.Join(tree, name))
		if errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() {
			continue
		}
		content, err := os.ReadFile(filepath.Join(tree, name))
		if err != nil {
			return "", err
		}
		to := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, content, info.Mode())); err != nil {
			return "", err
		}
	}
	_, err = try(dir, "sh", "-ec", "git init -qb main; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm all")
	return dir, err
})

// A build is a clone in which "make package" has run for this machine.
type build struct{ dir string }

// makePackages clones the repository, runs a script there, which may be empty, and then make. The clone shares no
// files with the repository: a script that changed their mode would fail the clones of other tests.
func makePackages(name, script string, variables ...string) (build, error) {
	b := build{filepath.Join(shared, name)}
	formats := "FORMATS=tar"
	for format, program := range map[string]string{"deb": "dpkg-deb", "rpm": "rpmbuild", "wheel": "python3"} {
		if _, err := exec.LookPath(program); err == nil {
			formats += " " + format
		}
	}
	_, err := try(shared, append([]string{"sh", "-ec", `git clone -q --no-hardlinks hyperkv.git "$0"; cd "$0"` + "\n" + script + "\n" + `make package "$@"`,
		b.dir, "ARCHS=" + runtime.GOARCH, "PROFILE=off", formats}, variables...)...)
	return b, err
}

var (
	makeCurrent = sync.OnceValues(func() (build, error) { return makePackages("current", "") })
	makeNext    = sync.OnceValues(func() (build, error) {
		return makePackages("next", "echo '"+newComment+"' >>deploy/hyperkv.yaml", "VERSION="+nextVersion)
	})
)

// What the next release has.
const (
	nextVersion = "99.0.0"
	newComment  = "# A line of the next release"
)

// current has the packages of this tree.
func current(t *testing.T) build {
	t.Helper()
	repository(t)
	need(t, "gcc", "g++")
	if !exists("/usr/include/rocksdb/c.h") {
		testkit.Lacking(t, "the packages need librocksdb-dev")
	}
	b, err := makeCurrent()
	must(t, err)
	return b
}

// next has those to upgrade to.
func next(t *testing.T) build {
	t.Helper()
	current(t) // which compiles for both
	b, err := makeNext()
	must(t, err)
	return b
}

func (b build) file(t *testing.T, suffix string) string {
	t.Helper()
	return only(t, b.dir, "dist", "*"+suffix)
}

// unpack returns the folder that the tarball holds.
func (b build) unpack(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	run(t, dir, "tar", "xf", b.file(t, runtime.GOARCH+".tar.gz"))
	return only(t, dir, "hyperkv-*")
}

// serve runs a command line that starts a server. The ports come from the environment, so that
// the configuration file stays as it is.
func serve(t *testing.T, dir string, how syscall.SysProcAttr, words ...string) (*testkit.Server, *testkit.Conn) {
	t.Helper()
	s, err := testkit.LaunchServer(t, func(port int) testkit.ProcessSpec {
		return testkit.ProcessSpec{Program: words[0], Args: words[1:], Dir: dir, Attr: how,
			Env: []string{fmt.Sprint("HYPERKV_PORT=", port), fmt.Sprint("HYPERKV_METRICS_PORT=", testkit.FreePort(t))}}
	})
	must(t, err)
	c := testkit.Connect(t, s)
	testkit.Eventually(t, "the data is loaded", func() bool { return !strings.Contains(testkit.Ask(t, c, "DBSIZE"), "LOADING") })
	return s, c
}

func setAndGet(t *testing.T, c *testkit.Conn) {
	t.Helper()
	testkit.Expect(t, c, "OK", "SET", "greeting", "hello")
	testkit.Expect(t, c, `"hello"`, "GET", "greeting")
}

// unitSetting is the value of a line of a unit.
func unitSetting(t *testing.T, unit, name string) string {
	t.Helper()
	_, rest, found := strings.Cut(unit, "\n"+name+"=")
	if !found {
		t.Fatalf("the unit has no %s", name)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return value
}
