//go:build linux

package packaging

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// thirdParties are in the text of the licences of a packaged binary.
var thirdParties = []string{"hashicorp/raft: LICENSE", "OpenLDAP", "==== Go: LICENSE", "==== RocksDB\n", "==== RocksDB: Apache-2.0", "==== Snappy",
	"==== LZ4", "==== Zstandard", "==== zlib", "==== bzip2"}

// checkShare looks for the manual, the completions and the licence below a prefix.
func checkShare(t *testing.T, prefix string) {
	t.Helper()
	for _, pattern := range []string{"man/man1/hyperkv.1.gz", "man/man1/hyperkv-cluster-status.1.gz", "man/man5/hyperkv.yaml.5.gz",
		"man/man7/hyperkv-commands.7.gz", "bash-completion/completions/hyperkv", "zsh/*/_hyperkv", "fish/vendor_completions.d/hyperkv.fish",
		"doc/hyperkv/copyright", "doc/hyperkv/docs/install.md"} {
		if systemtest.Read(t, only(t, prefix, "share", pattern)) == "" {
			t.Errorf("%s is empty", pattern)
		}
	}
}

func TestTarball(t *testing.T) {
	t.Parallel()
	dir := current(t).unpack(t)
	_, c := serve(t, dir, syscall.SysProcAttr{}, "bin/hyperkv", "--config", "deploy/hyperkv.yaml")
	setAndGet(t, c)
	systemtest.Contains(t, systemtest.Read(t, dir, "share/doc/hyperkv/copyright"), append([]string{"MIT License"}, thirdParties...)...)

	prefix := filepath.Join(t.TempDir(), "my programs")
	systemtest.Contains(t, run(t, dir, "env", "PREFIX="+prefix, "deploy/install"), prefix+"/bin/hyperkv --config "+prefix+configuration)
	checkShare(t, prefix)
	_, c = serve(t, "/", syscall.SysProcAttr{}, prefix+"/bin/hyperkv", "--config", prefix+configuration)
	setAndGet(t, c)
	only(t, prefix, "var/lib/hyperkv/journal")
}

// makeInstall returns a function that runs make in a clone that has a binary.
func makeInstall(t *testing.T) func(words ...string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "", "git", "clone", "-q", repository(t), dir)
	must(t, os.Rename(current(t).unpack(t)+"/bin", dir+"/bin"))
	return func(words ...string) string {
		t.Helper()
		// As under sudo, there is no Go.
		out := run(t, dir, append([]string{"make", "GO=nosuch"}, words...)...)
		if strings.Contains(out, "nosuch") {
			t.Errorf("it looks for Go:\n%s", out)
		}
		return out
	}
}

func TestMakeInstall(t *testing.T) {
	t.Parallel()
	do, prefix := makeInstall(t), t.TempDir()
	do("install", "PREFIX="+prefix)
	checkShare(t, prefix)
	start := []string{prefix + "/bin/hyperkv", "--config", prefix + configuration}
	s, c := serve(t, "/", syscall.SysProcAttr{}, start...)
	setAndGet(t, c)
	testkit.Expect(t, c, "OK", "CONFIG", "SET", "maxclients", "77")
	testkit.Expect(t, c, "OK", "CONFIG", "REWRITE")

	// Once more, while the server runs.
	do("install", "PREFIX="+prefix)
	s.Stop()
	s, c = serve(t, "/", syscall.SysProcAttr{}, start...)
	testkit.Expect(t, c, `"hello"`, "GET", "greeting")
	systemtest.Contains(t, testkit.Ask(t, c, "CONFIG", "GET", "maxclients"), `"77"`)
	s.Stop()

	// The script of the completions asks the program that it is for.
	systemtest.Contains(t, systemtest.Read(t, prefix, "share/bash-completion/completions/hyperkv"), " __complete")
	systemtest.Contains(t, run(t, "", start[0], "__complete", "cluster", "dr"), "drain")
	systemtest.Contains(t, run(t, "", start[0], "__complete", "serve", "--max-mem"), "--max-memory")

	do("uninstall", "PREFIX="+prefix)
	if left := run(t, prefix, "find", ".", "-path", "./var", "-prune", "-o", "-type", "f", "-print"); left != "."+configuration+"\n" {
		t.Errorf("left are\n%s", left)
	}
	only(t, prefix, "var/lib/hyperkv/journal")
}

// With DESTDIR the files of the service are there too, and none of them names it.
func TestMakeInstallWithDestdir(t *testing.T) {
	t.Parallel()
	do, dir := makeInstall(t), t.TempDir()
	do("install", "DESTDIR="+dir)
	checkShare(t, dir+"/usr/local")
	only(t, dir, "usr/local/lib/sysusers.d/hyperkv.conf")
	only(t, dir, "etc/logrotate.d/hyperkv")
	systemtest.Contains(t, systemtest.Read(t, dir, "usr/local/lib/systemd/system/hyperkv@.service"), "\nExecStart=/usr/local/bin/hyperkv --config /etc/hyperkv/%i.yaml")
	unit := systemtest.Read(t, dir, "usr/local/lib/systemd/system/hyperkv.service")
	systemtest.Contains(t, unit, "\nExecStart=/usr/local/bin/hyperkv --config "+configuration+"\n", "\nUser=hyperkv\n")
	if strings.Contains(unit, "DynamicUser") {
		t.Error("the user is not the one that owns the configuration")
	}
	systemtest.Contains(t, systemtest.Read(t, dir, configuration), "\ndata_dir: \"/var/lib/hyperkv\"\n")
	_, c := serve(t, "/", syscall.SysProcAttr{}, dir+"/usr/local/bin/hyperkv", "--config", dir+configuration, "--data-dir", t.TempDir())
	setAndGet(t, c)
}
