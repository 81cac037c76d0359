//go:build linux

package packaging

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const templateFile = "/usr/lib/systemd/system/hyperkv@.service"

// Two instances of the installed template run side by side, each with its own file and data.
func TestInstances(t *testing.T) {
	t.Parallel()
	m, do := dpkg(t)
	m.install(current(t))
	unit, who := systemtest.Read(t, m.at(templateFile)), m.user(t)
	if strings.Contains(unit, "DynamicUser") {
		t.Error("the user is not the one that owns the configuration")
	}
	for _, name := range []string{"cache", "queue"} {
		write(t, m.at("/etc/hyperkv/"+name+".yaml"), "node_id: "+name+"\n")
		data := "/var/lib/" + strings.ReplaceAll(unitSetting(t, unit, "StateDirectory"), "%i", name) // which systemd makes
		must(t, os.Mkdir(m.at(data), 0o750))
		must(t, os.Chown(m.at(data), int(who.Uid), int(who.Gid)))
		words := strings.Fields(strings.ReplaceAll(unitSetting(t, unit, "ExecStart"), "%i", name))
		_, c := serve(t, "/", syscall.SysProcAttr{Chroot: string(m.root), Credential: who}, words...)
		setAndGet(t, c)
		systemtest.Contains(t, testkit.Ask(t, c, "CONFIG", "GET", "node-id"), `"`+name+`"`)
		only(t, m.at("/var/lib/hyperkv-"+name+"/journal"))
	}

	enabled := m.at("/etc/systemd/system/multi-user.target.wants/hyperkv@cache.service")
	must(t, os.Symlink(templateFile, enabled))
	do("--purge", "hyperkv")
	if exists(enabled) || exists(m.at(templateFile)) {
		t.Error("a purge leaves the template, or an instance enabled")
	}
	only(t, m.at("/var/lib/hyperkv-cache/journal"))
	only(t, m.at("/etc/hyperkv/cache.yaml"))
}

// mockSystemd makes the root look as if systemd ran two instances there. The function that it returns gives the
// commands that systemd has had since the last call.
func (r root) mockSystemd(t *testing.T) func() string {
	t.Helper()
	must(t, os.MkdirAll(r.at("/run/systemd/system"), 0o755))
	for _, program := range []string{"systemctl", "deb-systemd-invoke"} {
		write(t, r.at("/usr/bin/"+program), `#!/bin/sh
case $* in
list-units*' hyperkv@*.service') printf '%s loaded active running HyperKV\n' hyperkv@a.service 'hyperkv@b\x2dc.service' ;;
*) printf '%s\n' "$*" >>/commands ;;
esac
`)
	}
	write(t, r.at("/commands"), "")
	return func() string {
		defer write(t, r.at("/commands"), "")
		return systemtest.Read(t, r.at("/commands"))
	}
}

func TestUpgradeRestartsInstances(t *testing.T) {
	t.Parallel()
	t.Run("rpm", func(t *testing.T) {
		m := rpm(t)
		m.install(current(t))
		commands := m.mockSystemd(t)
		m.install(next(t))
		systemtest.Contains(t, commands(), "try-restart hyperkv.service\ntry-restart hyperkv@a.service\ntry-restart hyperkv@b\\x2dc.service\n")
		m.remove()
		systemtest.Contains(t, commands(), "disable hyperkv.service hyperkv@.service\nstop hyperkv.service hyperkv@*.service\n")
	})
	// dpkg runs the scripts outside the root, where they leave systemd alone. So the test runs them inside.
	t.Run("deb", func(t *testing.T) {
		m, _ := dpkg(t)
		need(t, "chroot", "getent")
		m.install(current(t))
		m.lend(t, "sh", "/bin/sh")
		for _, program := range []string{"getent", "cut", "grep"} {
			m.lend(t, program, "/usr/bin/"+program)
		}
		write(t, m.at("/dev/null"), "")
		commands := m.mockSystemd(t)
		script := func(name string, args ...string) string {
			run(t, "", append([]string{"chroot", string(m.root), "/var/lib/dpkg/info/hyperkv." + name}, args...)...)
			return commands()
		}
		if got := script("prerm", "upgrade", nextVersion); got != "" {
			t.Errorf("before an upgrade: %s", got)
		}
		systemtest.Contains(t, script("postinst", "configure", "0.0.1"), "restart hyperkv.service\nrestart hyperkv@a.service\nrestart hyperkv@b\\x2dc.service\n")
		systemtest.Contains(t, script("prerm", "remove"), "stop hyperkv.service\nstop hyperkv@a.service\nstop hyperkv@b\\x2dc.service\n")
	})
}
