package main

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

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
	if out, code := run(t, "check", path); code != 0 || out != path+": ok\n" {
		t.Errorf("check ends with %d: %s", code, out)
	}
	// The kit's own flags say where its port and its data are.
	s := testkit.StartBinary(t, "--config", path, "--data-dir", "./data")
	c := dial(t, s.Network, s.Addr)
	expect(t, c, "OK", "SET", "k", "v")
	if host := ask(t, c, "CONFIG", "GET", "bind"); !strings.Contains(host, "127.0.0.1") {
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
		{free, 0, "host: 0.0.0.0\n", "warning: everybody who reaches this address can use the server"},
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
		out, code := run(t, "check", path)
		if code != 0 || !strings.Contains(out, c.want) || !strings.HasSuffix(out, path+verdict) || strings.Count(out, "\n") != min(len(c.want), 1)+1 {
			t.Errorf("check ends with %d and not with %q:\n%s\n%s", code, c.want, text, out)
		}
		if _, err := os.Stat(none); err == nil {
			t.Errorf("check has made something of\n%s", text)
		}
	}
}

func TestCheckOfNothing(t *testing.T) {
	if out, code := run(t, "check", "/nosuch"); code != 1 || out != "hyperkv: there is no file or directory /nosuch\n" {
		t.Errorf("check ends with %d: %s", code, out)
	}
}
