//go:build linux

package packaging

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// staged is a root with the files of a package.
func staged(t *testing.T) root {
	t.Helper()
	dir := t.TempDir()
	run(t, current(t).unpack(t), "env", "DESTDIR="+dir, "PREFIX=/usr", "deploy/install")
	return root(dir)
}

// systemd understands every line of the unit, installed or as it is in the tree, and calls it OK.
func TestUnit(t *testing.T) {
	t.Parallel()
	need(t, "systemd-analyze")
	r := staged(t)
	files, _ := strconv.Atoi(unitSetting(t, systemtest.Read(t, r.at(unitFile)), "LimitNOFILE"))
	if shipped, err := config.Load(config.Options{File: r.at(configuration)}); err != nil || files < 2*shipped.MaxConnections {
		t.Errorf("%d open files leave no room beside max_connections: %v", files, err)
	}
	for _, unit := range []string{systemtest.Read(t, r.at(unitFile)), systemtest.Read(t, tree, "deploy/hyperkv.service")} {
		file := t.TempDir() + "/hyperkv.service"
		program := strings.Fields(unitSetting(t, unit, "ExecStart"))[0]
		must(t, os.WriteFile(file, []byte(strings.Replace(unit, "="+program, "="+r.at("/usr/bin/hyperkv"), 1)), 0o644))
		if out := run(t, "", "systemd-analyze", "verify", "--man=no", file); strings.Contains(out, "hyperkv") {
			t.Error(out)
		}
		// The threshold is in tenths; OK reaches up to 4.9.
		out := run(t, "", "systemd-analyze", "security", "--offline=true", "--threshold=20", file)
		verdict := regexp.MustCompile(`Overall exposure level.* (OK|SAFE|PERFECT)`).FindString(out)
		if t.Log(verdict); verdict == "" {
			t.Error(out)
		}
	}
}

// allowedCalls are the system calls of a filter, with its groups spelt out by systemd.
func allowedCalls(t *testing.T, filter string) (calls []string) {
	t.Helper()
	for name := range strings.FieldsSeq(filter) {
		if !strings.HasPrefix(name, "@") {
			calls = append(calls, name)
			continue
		}
		for _, member := range regexp.MustCompile(`(?m)^ +(@?[\w-]+)$`).FindAllStringSubmatch(run(t, "", "systemd-analyze", "syscall-filter", name), -1) {
			calls = append(calls, allowedCalls(t, member[1])...)
		}
	}
	return calls
}

// All that servers do in a busy life is allowed by the unit.
func TestUnitAllowsWhatTheServerDoes(t *testing.T) {
	t.Parallel()
	need(t, "systemd-analyze", "strace")
	testkit.MayTrace(t)
	r := staged(t)
	unit := systemtest.Read(t, r.at(unitFile))
	calls := allowedCalls(t, unitSetting(t, unit, "SystemCallFilter"))
	families := strings.Fields(unitSetting(t, unit, "RestrictAddressFamilies"))

	var traces []string
	var servers []*testkit.Server
	start := func(flags ...string) (*testkit.Server, *testkit.Conn) {
		dir := t.TempDir()
		write(t, dir+"/hyperkv.yaml", systemtest.Read(t, r.at(configuration)))
		s, c := serve(t, dir, syscall.SysProcAttr{}, slices.Concat(testkit.Straced(dir+"/trace", r.at("/usr/bin/hyperkv")),
			[]string{"--config", "hyperkv.yaml", "--data-dir", "data", "--log-file", "log", "--unixsocket", "socket"}, flags)...)
		traces, servers = append(traces, dir+"/trace"), append(servers, s)
		return s, c
	}
	work := func(s *testkit.Server, c *testkit.Conn) {
		testkit.Eventually(t, "it takes writes", func() bool { return testkit.Ask(t, c, "SET", "k", "v") == "OK" })
		for i := range 40 {
			testkit.Must(t, c, "SETRANGE", fmt.Sprint("large", i), "500000", "x")
		}
		for i := range 40 {
			testkit.Must(t, c, "GETRANGE", fmt.Sprint("large", i), "0", "1")
		}
		for _, line := range []string{"EVAL return(os.clock()) 0", "INFO everything", "MEMORY PURGE", "CONFIG SET maxclients 900", "CONFIG REWRITE"} {
			testkit.Must(t, c, strings.Fields(line)...)
		}
		must(t, s.Signal(syscall.SIGHUP))
		page, err := http.Get("http://127.0.0.1:" + testkit.Must(t, c, "CONFIG", "GET", "metrics-port").Elems[1].Text() + "/metrics")
		must(t, err)
		page.Body.Close()
	}
	primary, c := start()
	work(primary, c)
	testkit.Must(t, c, "SAVE")
	_, replica := start("--replicaof", strings.Replace(primary.Addr, "127.0.0.1:", "localhost ", 1))
	testkit.Eventually(t, "the replica has the key", func() bool { return testkit.Ask(t, replica, "GET", "k") == `"v"` })
	work(start("--storage-backend", "lmdb", "--max-memory", "16mb"))
	work(start("--storage-backend", "rocksdb", "--max-memory", "16mb"))
	peers := strconv.Itoa(testkit.FreePort(t))
	work(start("--enable-clustering", "--replication-factor", "1", "--cluster-shards", "1", "--cluster-port", peers, "--join", "127.0.0.1:"+peers))

	seen := map[string]bool{}
	for i, s := range servers {
		s.Stop()
		testkit.Eventually(t, "strace has ended", func() bool {
			return regexp.MustCompile(`(?m)^` + strconv.Itoa(s.PID) + ` +\+\+\+ `).MatchString(systemtest.Read(t, traces[i]))
		})
		for _, m := range regexp.MustCompile(`(?m)^\d+ +(\w+)\((.*)`).FindAllStringSubmatch(systemtest.Read(t, traces[i]), -1) {
			call, arguments := m[1], m[2]
			family, _, _ := strings.Cut(arguments, ",")
			switch {
			case !slices.Contains(calls, call) && !seen[call]:
				t.Errorf("SystemCallFilter forbids %s", m[0])
			case call == "socket" && !slices.Contains(families, family):
				t.Errorf("RestrictAddressFamilies forbids %s", m[0])
			case (call == "mmap" || call == "mprotect") && strings.Contains(arguments, "PROT_EXEC"):
				t.Errorf("MemoryDenyWriteExecute may forbid %s", m[0])
			}
			seen[call] = true
		}
	}
	if !seen["fdatasync"] || !seen["connect"] || slices.Contains(calls, "mount") {
		t.Errorf("the test is blind: it has seen %v, and allows %v", seen, calls)
	}
}

// After logrotate the server writes to a new file. A script stands in for systemctl, and runs the unit's ExecReload.
func TestLogrotate(t *testing.T) {
	t.Parallel()
	need(t, "logrotate")
	r, dir := staged(t), t.TempDir()
	must(t, os.Chmod(dir, 0o750))
	s, _ := serve(t, dir, syscall.SysProcAttr{}, r.at("/usr/bin/hyperkv"), "--log-file", "hyperkv.log")
	write(t, dir+"/systemctl", fmt.Sprintf("#!/bin/sh -e\n[ \"$*\" = 'try-reload-or-restart hyperkv.service hyperkv@*.service' ]\nexport MAINPID=%d\n%s\n",
		s.PID, unitSetting(t, systemtest.Read(t, r.at(unitFile)), "ExecReload")))
	rules := strings.NewReplacer("/var/log/hyperkv", dir, "su hyperkv hyperkv", "").Replace(systemtest.Read(t, r.at("/etc/logrotate.d/hyperkv")))
	must(t, os.WriteFile(dir+"/rules", []byte(rules), 0o644))
	testkit.Eventually(t, "the server has logged", func() bool { return strings.Contains(systemtest.Read(t, dir, "hyperkv.log"), "msg=ready") })
	run(t, dir, "env", "PATH="+dir+":"+os.Getenv("PATH"), "logrotate", "--force", "--state", "state", "rules")
	systemtest.Contains(t, systemtest.Read(t, dir, "hyperkv.log.1"), "msg=ready")
	testkit.Eventually(t, "the new file is written", func() bool {
		return exists(dir+"/hyperkv.log") && strings.Contains(systemtest.Read(t, dir, "hyperkv.log"), "log file reopened")
	})
}
