//go:build linux

package packaging

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A venv is a virtual environment. It sees the machine's pip and redis-py, so no package index is needed.
type venv struct{ dir, python string }

// systemPython is a Python with the modules that these tests use.
func systemPython(t *testing.T) string {
	t.Helper()
	testkit.Slow(t)
	python := os.Getenv("KVSTORE_PYTHON")
	if python == "" {
		python = "/usr/bin/python3"
	}
	if _, err := try("", python, "-c", "import installer, pip, redis.asyncio, tomllib, venv"); err != nil {
		testkit.Lacking(t, err)
	}
	return python
}

func newVenv(t *testing.T) venv {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my venv")
	run(t, "", systemPython(t), "-m", "venv", "--system-site-packages", "--without-pip", dir)
	return venv{dir, dir + "/bin/python"}
}

// pip is the command line of pip, with variables before it. A build from source gets the flags of the packages under
// test, so the build cache has all but the link.
func (v venv) pip(variables []string, words ...string) []string {
	return slices.Concat([]string{"env", "GOFLAGS=-pgo=off", "PIP_CONFIG_FILE=" + os.DevNull, "PIP_NO_INDEX=1", "PIP_NO_CACHE_DIR=1"},
		variables, []string{v.python, "-m", "pip", "--disable-pip-version-check"}, words)
}

func (v venv) install(t *testing.T, words ...string) {
	t.Helper()
	run(t, t.TempDir(), v.pip(nil, append([]string{"install"}, words...)...)...)
}

// mainJob runs testdata/main_job.py in an empty folder, and checks that the server was the binary at want. A hyperkv
// that fails is first on PATH, unless the variables set another PATH.
func mainJob(t *testing.T, python, want string, variables ...string) {
	t.Helper()
	decoy, dir := t.TempDir(), t.TempDir()
	write(t, decoy+"/hyperkv", "#!/bin/sh\necho 'the hyperkv on PATH was started' >&2\nexit 1\n")
	want, err := filepath.EvalSymlinks(want)
	must(t, err)
	out := run(t, dir, slices.Concat([]string{"env", "-i", "PATH=" + decoy, "PYTHONDONTWRITEBYTECODE=1", fmt.Sprint("HYPERKV_PORT=", testkit.FreePort(t))},
		variables, []string{python, "-c", systemtest.Read(t, "testdata/main_job.py")})...)
	if expected := "get: hello\npublish: 1 news first\nafter a restart: hello\nserver: " + want + "\n"; out != expected {
		t.Errorf("the program printed\n%swant\n%s", out, expected)
	}
	// RocksDB names its manifest in a file CURRENT.
	if found := run(t, dir, "find", "data", "-name", "CURRENT"); found == "" {
		t.Error("./data has no RocksDB")
	}
}

func (v venv) mainJob(t *testing.T) {
	t.Helper()
	mainJob(t, v.python, v.dir+"/bin/hyperkv")
}

// clone is a checkout of this tree that the test may change.
func clone(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "", "git", "clone", "-q", "--no-hardlinks", repository(t), dir)
	return dir
}

func TestPipInstallsWheel(t *testing.T) {
	t.Parallel()
	v := newVenv(t)
	v.install(t, current(t).file(t, ".whl"))
	v.mainJob(t)
	systemtest.Contains(t, run(t, "", "env", "-i", "sh", "-c", `. "$0/bin/activate"; hyperkv version`, v.dir), "linux/"+runtime.GOARCH)

	v.install(t, next(t).file(t, ".whl"))
	systemtest.Contains(t, run(t, "", v.dir+"/bin/hyperkv", "version"), nextVersion)
	systemtest.Contains(t, run(t, "", v.pip(nil, "show", "hyperkv-kvstore")...), "Version: "+nextVersion+"\n")
	run(t, "", v.pip(nil, "uninstall", "--yes", "hyperkv-kvstore")...)
	if exists(v.dir + "/bin/hyperkv") {
		t.Error("pip uninstall leaves the server")
	}
}

func TestPipInstallsWheelIntoTarget(t *testing.T) {
	t.Parallel()
	v, target := newVenv(t), t.TempDir()
	v.install(t, "--no-deps", "--target", target, current(t).file(t, ".whl"))
	mainJob(t, v.python, target+"/bin/hyperkv", "PYTHONPATH="+target)
}

func TestWheelContents(t *testing.T) {
	t.Parallel()
	python, b := systemPython(t), current(t)
	file := b.file(t, ".whl")
	machine := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
	systemtest.Contains(t, filepath.Base(file), "-py3-none-manylinux2014_"+machine+".", ".musllinux_1_1_"+machine+".whl")
	wheel, err := zip.OpenReader(file)
	must(t, err)
	defer wheel.Close()
	read := func(pattern string) string {
		t.Helper()
		names, _ := fs.Glob(wheel, pattern)
		if len(names) != 1 {
			t.Fatalf("%s in the wheel: %q", pattern, names)
		}
		content, err := fs.ReadFile(wheel, names[0])
		must(t, err)
		return string(content)
	}
	for name := range strings.Lines(run(t, b.dir+"/python", "git", "ls-files", "kvstore")) {
		if name = strings.TrimSpace(name); read(name) != systemtest.Read(t, b.dir, "python", name) {
			t.Errorf("%s differs in the wheel", name)
		}
	}
	systemtest.Contains(t, read("*.dist-info/licenses/LICENSE"), "MIT License")
	systemtest.Contains(t, read("*.dist-info/licenses/THIRD-PARTY"), thirdParties...)
	systemtest.Contains(t, read("*.dist-info/METADATA"), "\nRequires-Dist: redis>=")

	// pip does not check the RECORD. PyPA's installer parses it here.
	out := run(t, "", python, "-c", `
import sys, zipfile
from installer.records import RecordEntry
from installer.sources import WheelFile
with WheelFile.open(sys.argv[1]) as wheel:
    for row, stream, executable in wheel.get_contents():
        entry = RecordEntry.from_elements(*row)
        assert entry.path.endswith("/RECORD") or entry.hash_ and entry.validate(stream.read()), row
        assert executable == entry.path.endswith(".data/scripts/hyperkv"), row
        print(entry.path)`, file)
	if checked := strings.Count(out, "\n"); checked != len(wheel.File) {
		t.Errorf("%d of %d files were checked", checked, len(wheel.File))
	}
}

// The .deb has the server, and the Python package comes without one.
func TestPythonRunsServerOfDeb(t *testing.T) {
	t.Parallel()
	m, _ := dpkg(t)
	m.install(current(t))
	v := newVenv(t)
	run(t, "", v.pip([]string{"KVSTORE_BUILD_SERVER=no"}, "install", clone(t))...)
	mainJob(t, v.python, m.at("/usr/bin/hyperkv"), "PATH="+m.at("/usr/bin"))
}

func TestPipCompilesServer(t *testing.T) {
	t.Parallel()
	f := func(name string, install func(t *testing.T, v venv)) {
		t.Run(name, func(t *testing.T) {
			testkit.Rotate(t)
			t.Parallel()
			current(t) // which fills the build cache
			v := newVenv(t)
			install(t, v)
			v.mainJob(t)
		})
	}
	f("git URL", func(t *testing.T, v venv) { v.install(t, "git+file://"+repository(t)) })
	f("git URL with subdirectory", func(t *testing.T, v venv) { v.install(t, "git+file://"+repository(t)+"@main#subdirectory=python") })
	f("editable", func(t *testing.T, v venv) {
		dir := clone(t)
		v.install(t, "--editable", dir+"/python")
		if changes := run(t, dir, "git", "status", "--porcelain"); changes != "" {
			t.Errorf("the clone is not clean any more:\n%s", changes)
		}
		write(t, dir+"/python/kvstore/added.py", "print('added later')")
		systemtest.Contains(t, run(t, t.TempDir(), v.python, "-c", "import kvstore.added"), "added later")
	})
	f("sdist", func(t *testing.T, v venv) {
		dir, to := clone(t), t.TempDir()
		write(t, dir+"/tls.key", "not for an sdist")
		run(t, dir+"/python", v.python, "-c", "import kvstore_build, sys; kvstore_build.build_sdist(sys.argv[1])", to)
		sdist := only(t, to, "hyperkv_kvstore-*.tar.gz")
		if strings.Contains(run(t, "", "tar", "tf", sdist), "/tls.key\n") {
			t.Error("the sdist has a file that git does not track")
		}
		v.install(t, sdist)
	})
}

// A build from source says what the machine lacks.
func TestPipNamesWhatIsMissing(t *testing.T) {
	t.Parallel()
	v, dir := newVenv(t), clone(t)
	refused := func(want, source string, variables ...string) {
		t.Helper()
		if out, err := try("", v.pip(variables, "install", source)...); err == nil || !strings.Contains(out, want) || strings.Contains(out, "Traceback") {
			t.Errorf("%q: %v, want %q:\n%s", variables, err, want, out)
		}
	}
	programs := t.TempDir()
	refused("there is no go on PATH. Install Go 1.27", dir, "PATH="+programs)
	write(t, programs+"/go", "#!/bin/sh\necho go1.19.8\n")
	refused("the go on PATH is go1.19.8", dir, "PATH="+programs)
	refused("lmdb, which needs a C compiler", dir, "KVSTORE_BACKENDS=lmdb", "CC=nosuch-cc")
	refused("rocksdb, which needs a C++ compiler", dir, "KVSTORE_BACKENDS=lmdb,rocksdb", "CXX=nosuch-c++")
	headers := t.TempDir()
	write(t, headers+"/rocksdb/c.h", "#error too old\n")
	refused("librocksdb-dev", dir, "KVSTORE_BACKENDS=rocksdb", "CGO_CFLAGS=-I"+headers)
	refused("KVSTORE_BACKENDS can have memory, lmdb, rocksdb, not 'rocks'", dir, "KVSTORE_BACKENDS=rocks")
	alone := t.TempDir()
	run(t, "", "cp", "-R", dir+"/python", alone)
	refused("has no cmd/hyperkv", alone+"/python", "PATH="+programs)

	// With a server on the machine, the package needs no Go. A server that pip has installed goes with its package.
	write(t, v.dir+"/bin/hyperkv", "#!/bin/sh\n")
	refused("the go on PATH is go1.19.8", dir, "PATH="+programs+":"+v.dir+"/bin")
	must(t, os.Rename(v.dir+"/bin/hyperkv", programs+"/hyperkv"))
	systemtest.Contains(t, run(t, "", v.pip([]string{"PATH=" + programs}, "install", "--verbose", dir)...), "will run "+programs+"/hyperkv")
}

func TestPipCompilesWithoutRocksDB(t *testing.T) {
	t.Parallel()
	current(t) // which fills the build cache
	v := newVenv(t)
	out := run(t, "", v.pip([]string{"CXX=nosuch-c++"}, "install", "--verbose", clone(t))...)
	systemtest.Contains(t, out, "will lack the storage backend rocksdb", "with the storage backends memory, lmdb\n")
	out = run(t, t.TempDir(), v.python, "-c", `
from kvstore import *
with SyncHyperKVServer(HyperKVConfig(port=0, storage_backend="lmdb")) as server:
    server.set("greeting", "hello")
    print(server.get("greeting"))
try:
    SyncHyperKVServer(HyperKVConfig(port=0, storage_backend="rocksdb", data_dir="other")).start()
except ServerError as error:
    print(error)`)
	systemtest.Contains(t, out, "hello\n", "librocksdb-dev")
}

func TestWheelVersions(t *testing.T) {
	t.Parallel()
	testkit.DependOnTree(t)
	out := run(t, tree+"/python", "env", "SOURCE_DATE_EPOCH=86400", systemPython(t), "-B", "-c",
		"import sys; from kvstore_build.project import wheel_version; print(*map(wheel_version, sys.argv[1:]))",
		"1.2.3", "1.2.3-rc1", "1.2.3-beta.2", "1.2.3-Acme.7", "1.2.3-dev")
	systemtest.Contains(t, out, "1.2.3 1.2.3rc1 1.2.3b2 1.2.3+acme.7 1.2.3.dev0+19700102000000\n")
}
