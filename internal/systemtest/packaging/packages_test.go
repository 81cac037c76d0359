//go:build linux

package packaging

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const (
	configuration = "/etc/hyperkv/hyperkv.yaml"
	unitFile      = "/usr/lib/systemd/system/hyperkv.service"
)

// A root is a folder that stands for a whole system.
type root string

func emptyRoot(t *testing.T) root {
	t.Helper()
	if os.Getuid() != 0 {
		testkit.Lacking(t, "only root can install a package")
	}
	dir := t.TempDir()
	must(t, os.Chmod(dir, 0o755))
	write(t, dir+"/etc/passwd", "root:x:0:0::/root:/bin/sh\n")
	write(t, dir+"/etc/group", "root:x:0:\n")
	return root(dir)
}

func (r root) at(path string) string { return filepath.Join(string(r), path) }

// lend copies a program of this machine into the root, with its libraries.
func (r root) lend(t *testing.T, program, as string) {
	t.Helper()
	path, err := exec.LookPath(program)
	must(t, err)
	write(t, r.at(as), systemtest.Read(t, path))
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(run(t, "", "ldd", path), -1) {
		write(t, r.at(library), systemtest.Read(t, library))
	}
}

// user is the one that the package has made.
func (r root) user(t *testing.T) *syscall.Credential {
	t.Helper()
	var who syscall.Credential
	_, line, _ := strings.Cut(systemtest.Read(t, r.at("/etc/passwd")), "\nhyperkv:")
	_, ids, _ := strings.Cut(line, ":")
	if _, err := fmt.Sscanf(ids, "%d:%d:", &who.Uid, &who.Gid); err != nil || who.Uid == 0 || who.Uid >= 1000 {
		t.Fatalf("hyperkv is no system user: %q %v", line, err)
	}
	return &who
}

// serve runs the unit's command inside the root, as the unit's user.
func (r root) serve(t *testing.T, flags ...string) (*testkit.Server, *testkit.Conn) {
	t.Helper()
	words := strings.Fields(unitSetting(t, systemtest.Read(t, r.at(unitFile)), "ExecStart"))
	return serve(t, "/", syscall.SysProcAttr{Chroot: string(r), Credential: r.user(t)}, append(words, flags...)...)
}

// checkOwners: the server can use its files, and nobody else can.
func (r root) checkOwners(t *testing.T) {
	t.Helper()
	who := r.user(t)
	f := func(path string, uid uint32, mode fs.FileMode) {
		t.Helper()
		info, err := os.Stat(r.at(path))
		must(t, err)
		if s := info.Sys().(*syscall.Stat_t); s.Uid != uid || s.Gid != who.Gid || info.Mode().Perm() != mode {
			t.Errorf("%s: %d:%d %v", path, s.Uid, s.Gid, info.Mode())
		}
	}
	f(configuration, 0, 0o660)
	f("/var/lib/hyperkv", who.Uid, 0o750)
	f("/var/log/hyperkv", who.Uid, 0o750)
}

// A manager is dpkg or rpm at work in a root.
type manager struct {
	root
	install func(build)
	remove  func()
}

func dpkg(t *testing.T) (manager, func(words ...string) string) {
	t.Helper()
	need(t, "dpkg", "dpkg-deb", "useradd")
	r := emptyRoot(t)
	write(t, r.at("/var/lib/dpkg/status"), "")
	// There is no shell in the root, so the scripts run outside, with DPKG_ROOT.
	do := func(words ...string) string {
		t.Helper()
		return run(t, "", append([]string{"dpkg", "--root", string(r), "--log", os.DevNull,
			"--force-script-chrootless", "--force-depends", "--force-confdef", "--force-confold"}, words...)...)
	}
	return manager{r, func(b build) { do("--install", b.file(t, ".deb")) }, func() { do("--remove", "hyperkv") }}, do
}

func rpm(t *testing.T) manager {
	t.Helper()
	need(t, "rpm", "rpmbuild", "systemd-sysusers", "ldd")
	r := emptyRoot(t)
	write(t, r.at("/dev/null"), "") // for its scripts, which run inside; the server needs none
	r.lend(t, "sh", "/bin/sh")
	r.lend(t, "systemd-sysusers", "/usr/bin/systemd-sysusers")
	do := func(words ...string) {
		t.Helper()
		run(t, "", append([]string{"rpm", "--root", string(r), "--dbpath", "/var/lib/rpm", "--nodeps"}, words...)...)
	}
	return manager{r, func(b build) { do("--upgrade", b.file(t, ".rpm")) }, func() { do("--erase", "hyperkv") }}
}

// life is that of a package: it is installed, used, upgraded and removed.
func (m manager) life(t *testing.T) {
	m.install(current(t))
	m.checkOwners(t)
	checkShare(t, m.at("/usr"))
	only(t, m.at("/etc/logrotate.d/hyperkv"))
	s, c := m.serve(t)
	setAndGet(t, c)
	systemtest.Contains(t, testkit.Ask(t, c, "CONFIG", "GET", "dir"), "/var/lib/hyperkv")
	systemtest.Contains(t, s.Log(), "HyperKV "+engine.Version)
	testkit.Expect(t, c, "OK", "CONFIG", "SET", "maxmemory", "77mb")
	testkit.Expect(t, c, "OK", "ACL", "SETUSER", "app", "on", ">secret")
	testkit.Expect(t, c, "OK", "CONFIG", "REWRITE")
	own := systemtest.Read(t, m.at(configuration))

	// The old server runs on while its files are replaced.
	m.install(next(t))
	testkit.Expect(t, c, `"hello"`, "GET", "greeting")
	s.Stop()
	m.checkOwners(t)
	if now := systemtest.Read(t, m.at(configuration)); now != own {
		t.Errorf("the upgrade has changed the configuration to\n%s", now)
	}
	s, c = m.serve(t)
	systemtest.Contains(t, s.Log(), "HyperKV "+nextVersion)
	testkit.Expect(t, c, `"hello"`, "GET", "greeting")
	systemtest.Contains(t, testkit.Ask(t, c, "CONFIG", "GET", "maxmemory"), fmt.Sprint(77<<20))
	testkit.Expect(t, c, "OK", "AUTH", "app", "secret")
	s.Stop()

	m.remove()
	for _, path := range []string{"/usr/bin/hyperkv", unitFile, templateFile, "/usr/share/doc/hyperkv"} {
		if exists(m.at(path)) {
			t.Errorf("%s is left", path)
		}
	}
	m.install(current(t))
	s, c = m.serve(t)
	testkit.Expect(t, c, `"hello"`, "GET", "greeting")
	s.Stop()
}

func TestDeb(t *testing.T) {
	t.Parallel()
	m, do := dpkg(t)
	m.life(t)
	systemtest.Contains(t, do("--status", "hyperkv"), "Version: "+strings.Replace(engine.Version, "-", "~", 1)+"-", "Architecture: "+runtime.GOARCH)
	only(t, m.at("/etc/systemd/system/multi-user.target.wants/hyperkv.service"))

	systemtest.Contains(t, do("--purge", "hyperkv"), "stays in /var/lib/hyperkv")
	if exists(m.at("/etc/hyperkv")) || exists(m.at("/etc/systemd/system/multi-user.target.wants/hyperkv.service")) {
		t.Error("a purge leaves the configuration, or the unit enabled")
	}
	m.install(current(t))
	_, c := m.serve(t)
	testkit.Expect(t, c, `"hello"`, "GET", "greeting")
}

func TestRPM(t *testing.T) {
	t.Parallel()
	m := rpm(t)
	m.life(t)
	systemtest.Contains(t, systemtest.Read(t, m.at(configuration+".rpmsave")), "user app ")
}

// A configuration that nobody has changed follows the package, and the server can still read it.
func TestUpgradeOfUnchangedConfiguration(t *testing.T) {
	t.Parallel()
	f := func(t *testing.T, m manager) {
		m.install(current(t))
		m.install(next(t))
		systemtest.Contains(t, systemtest.Read(t, m.at(configuration)), newComment)
		m.checkOwners(t)
	}
	t.Run("deb", func(t *testing.T) {
		m, _ := dpkg(t)
		f(t, m)
	})
	t.Run("rpm", func(t *testing.T) { f(t, rpm(t)) })
}

// The root has no C library, and none is missed: not for LMDB or RocksDB, and not for the names of hosts.
func TestBinaryNeedsNoLibrary(t *testing.T) {
	t.Parallel()
	m, _ := dpkg(t)
	m.install(current(t))
	write(t, m.at("/etc/hosts"), "127.0.0.1 primary.test\n")
	write(t, m.at("/etc/nsswitch.conf"), "hosts: files mdns4_minimal [NOTFOUND=return] myhostname\n")
	users := "/var/lib/hyperkv/users.acl"
	write(t, m.at(users), "")
	must(t, os.Chown(m.at(users), int(m.user(t).Uid), -1))
	primary, c := m.serve(t, "--storage-backend", "lmdb", "--aclfile", users)
	setAndGet(t, c)
	testkit.Expect(t, c, "OK", "ACL", "SAVE")
	systemtest.Contains(t, systemtest.Read(t, m.at(users)), "user default ")

	_, port, _ := strings.Cut(primary.Addr, ":")
	_, replica := m.serve(t, "--data-dir", "/var/lib/hyperkv/replica", "--storage-backend", "rocksdb", "--replicaof", "primary.test "+port)
	testkit.Eventually(t, "the replica has the key", func() bool { return testkit.Ask(t, replica, "GET", "greeting") == `"hello"` })
}

// A machine without systemd gets the same user.
func TestUserWithoutSysusers(t *testing.T) {
	t.Parallel()
	need(t, "useradd")
	r, programs := emptyRoot(t), t.TempDir()
	for _, name := range []string{"useradd", "grep", "cut"} {
		path, err := exec.LookPath(name)
		must(t, err)
		must(t, os.Symlink(path, filepath.Join(programs, name)))
	}
	for range 2 {
		run(t, tree, "sh", "-ec", `PATH=$1; . deploy/package/user.sh; create_user "$2" <deploy/package/hyperkv.sysusers`, "sh", programs, string(r))
	}
	r.user(t)
}
