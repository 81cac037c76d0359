package main

import (
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// sample is the shipped configuration with ports that are free.
func sample(t *testing.T, port, metrics int) string {
	t.Helper()
	text, err := os.ReadFile("../../deploy/hyperkv.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]int{"port": port, "metrics_port": metrics} {
		line := regexp.MustCompile(`(?m)^` + name + `: \d+$`)
		if len(line.FindAll(text, -1)) != 1 {
			t.Fatalf("%s is not set once", name)
		}
		text = line.ReplaceAll(text, []byte(name+": "+strconv.Itoa(value)))
	}
	path := filepath.Join(t.TempDir(), "hyperkv.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The shipped configuration has no mistakes and starts as it is, for this machine only, with
// its data in a folder where it is started.
func TestShippedConfiguration(t *testing.T) {
	t.Parallel()
	path := sample(t, testkit.FreePort(t), testkit.FreePort(t))
	if out, code := systemtest.Run(t, "check", path); code != 0 || out != path+": ok\n" {
		t.Errorf("check ends with %d: %s", code, out)
	}
	// The kit's own flags say where its port and its data are.
	s := testkit.StartBinary(t, "--config", path, "--data-dir", "./data")
	c := testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "SET", "k", "v")
	if host := testkit.Ask(t, c, "CONFIG", "GET", "bind"); !strings.Contains(host, "127.0.0.1") {
		t.Errorf("it listens on %s", host)
	}
}

// "check" warns of what is in the way here and now, and leaves it there.
func TestCheckForeseesTheStart(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	dir := t.TempDir()
	file, none := filepath.Join(dir, "file"), filepath.Join(dir, "none")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	used := t.TempDir()
	testkit.StartBinary(t, "--data-dir", used)
	free := testkit.FreePort(t)
	for _, c := range []struct {
		port, metrics int
		lines, want   string
	}{
		{free, 0, "", ""},
		{free, 0, "log_file: " + none + "/log\n", ""},
		{free, 0, "log_file: " + dir + "\n", "log_file: open " + dir + ": is a directory\n"},
		{free, 0, "pid_file: " + file + "/pid\n", "pid_file: open " + file + "/pid: not a directory\n"},
		{free, 0, "unixsocket: " + file + "\n", "unixsocket: " + file + " is there, and is no socket\n"},
		{free, 0, "unixsocket: " + none + "/s\n", "unixsocket: there is no folder " + none + "\n"},
		{free, 0, "unixsocket: /" + strings.Repeat("x", 108) + "\n", "unixsocket: the path of a socket has at most"},
		{port, 0, "", "port: listen on " + taken.Addr().String() + ": address already in use\n"},
		{free, port, "", "metrics_port: listen on " + taken.Addr().String() + ": address already in use\n"},
		{free, free, "", "metrics_port: listen on 127.0.0.1:" + strconv.Itoa(free) + ": address already in use\n"},
		{free, 0, "data_dir: " + file + "\n", "data_dir: " + file + " is no folder\n"},
		{free, 0, "data_dir: " + used + "\n", "data_dir: data_dir " + used + ": another process uses it (hyperkv serve, pid "},
		{free, 0, "host: 0.0.0.0\n", "warning: there is no password, so clients outside this machine or container are refused"},
		{free, 0, "host: 0.0.0.0\nprotected_mode: no\n", "warning: everybody who reaches this address can use the server"},
	} {
		text := "port: " + strconv.Itoa(c.port) + "\nmetrics_port: " + strconv.Itoa(c.metrics) + "\n" + c.lines
		if !strings.Contains(text, "data_dir") {
			text += "data_dir: " + filepath.Join(none, "data") + "\n"
		}
		path := filepath.Join(t.TempDir(), "c.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		verdict := ": ok but for the warnings above\n"
		if c.want == "" {
			verdict = ": ok\n"
		}
		out, code := systemtest.Run(t, "check", path)
		if code != 0 || !strings.Contains(out, c.want) || !strings.HasSuffix(out, path+verdict) || strings.Count(out, "\n") != min(len(c.want), 1)+1 {
			t.Errorf("check ends with %d and not with %q:\n%s\n%s", code, c.want, text, out)
		}
		if _, err := os.Stat(none); err == nil {
			t.Errorf("check has made something of\n%s", text)
		}
	}
}

func TestCheckOfNothing(t *testing.T) {
	if out, code := systemtest.Run(t, "check", "/nosuch"); code != 1 || out != "hyperkv: there is no file or directory /nosuch\n" {
		t.Errorf("check ends with %d: %s", code, out)
	}
}

// unitSettings returns the settings of a unit of deploy/ by "[Section]Name". A repeated setting has a line for each value.
func unitSettings(t *testing.T, file string) map[string]string {
	t.Helper()
	settings, section := map[string]string{}, ""
	for line := range strings.Lines(systemtest.Read(t, "../../deploy", file)) {
		if name, value, isSetting := strings.Cut(line, "="); strings.HasPrefix(line, "[") {
			section = strings.TrimSpace(line)
		} else if isSetting && !strings.HasPrefix(line, "#") {
			settings[section+name] += value
		}
	}
	return settings
}

// hyperkv@.service differs from hyperkv.service only in what belongs to one instance.
func TestTemplateUnitMatchesTheUnit(t *testing.T) {
	want, got := unitSettings(t, "hyperkv.service"), unitSettings(t, "hyperkv@.service")
	maps.Copy(want, map[string]string{
		"[Unit]Description":         "HyperKV server %i, a Redis-compatible key-value store\n",
		"[Unit]AssertPathExists":    "/etc/hyperkv/%i.yaml\n",
		"[Service]ExecStart":        strings.Fields(want["[Service]ExecStart"])[0] + " --config /etc/hyperkv/%i.yaml --data-dir /var/lib/hyperkv-%i\n",
		"[Service]StateDirectory":   "hyperkv-%i\n",
		"[Service]LogsDirectory":    "hyperkv-%i\n",
		"[Service]RuntimeDirectory": "hyperkv-%i\n",
	})
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("- expected from hyperkv.service, + hyperkv@.service:\n%s", diff)
	}
}

// systemd understands every line of the template, and rates an instance's exposure below 2 of 10.
func TestTemplateUnitPassesSystemdAnalyze(t *testing.T) {
	t.Parallel()
	analyze, dir := testkit.Program(t, "systemd-analyze"), t.TempDir()
	// "verify" wants the program to exist, and does not run it.
	unit := strings.Replace(systemtest.Read(t, "../../deploy/hyperkv@.service"), "=/usr/local/bin/hyperkv ", "=/bin/true ", 1)
	if err := os.WriteFile(filepath.Join(dir, "hyperkv@.service"), []byte(unit), 0o644); err != nil {
		t.Fatal(err)
	}
	instance := filepath.Join(dir, "hyperkv@cache.service")
	if out, err := exec.Command(analyze, "verify", "--man=no", instance).CombinedOutput(); err != nil || strings.Contains(string(out), "hyperkv") {
		t.Errorf("verify: %v\n%s", err, out)
	}
	out, err := exec.Command(analyze, "security", "--offline=true", "--threshold=20", instance).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Overall exposure level for hyperkv@cache.service") {
		t.Errorf("security: %v\n%s", err, out)
	}
}

// Two instances whose files are copies of the sample, with the same data_dir, run side by side and keep their data apart.
func TestTemplateUnitKeepsInstancesApart(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	start := func(name string) *testkit.Server {
		paths := strings.NewReplacer("/etc/hyperkv/%i.yaml", sample(t, testkit.FreePort(t), testkit.FreePort(t)), "/var/lib", root, "%i", name)
		args := strings.Fields(unitSettings(t, "hyperkv@.service")["[Service]ExecStart"])[1:]
		for i := range args {
			args[i] = paths.Replace(args[i])
		}
		return testkit.StartBinary(t, args...)
	}
	servers := map[string]*testkit.Server{"cache": start("cache"), "queue": start("queue")}
	for name, s := range servers {
		c := testkit.Connect(t, s)
		testkit.Expect(t, c, "OK", "SET", "owner", name, "NX")
		systemtest.Contains(t, testkit.Ask(t, c, "CONFIG", "GET", "dir"), filepath.Join(root, "hyperkv-"+name))
	}
}
