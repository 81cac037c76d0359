package main

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestProgramNames(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(argv, want string) {
		t.Helper()
		if got := strings.Join(programArguments(strings.Fields(argv)), " "); got != want {
			t.Errorf("%s: %q, want %q", argv, got, want)
		}
	}
	f("hyperkv redis-server --appendonly yes", "--appendonly yes")
	f("hyperkv /usr/local/bin/valkey-server a.conf", "a.conf")
	f("hyperkv hyperkv serve", "serve")
	f("/usr/bin/redis-server --port 1", "--port 1")
	f("/usr/bin/valkey-cli ping", "cli --called-as=valkey-cli ping")
	f("hyperkv redis-cli get redis-server", "cli --called-as=redis-cli get redis-server")
	f("hyperkv redis-sentinel a.conf", "--sentinel")
	f("hyperkv", "")
	if err := os.WriteFile("redis-server", []byte("port 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f("hyperkv redis-server", "redis-server") // a configuration file
}

func TestPasswordsAreHiddenBehindProgramNames(t *testing.T) {
	for _, line := range []string{"redis-server --requirepass sesame", "valkey-cli -a sesame ping"} {
		if got := strings.Join(withoutSecrets(newRootCommand(), strings.Fields(line)), " "); got != strings.Replace(line, "sesame", "******", 1) {
			t.Errorf("the process list has %q", got)
		}
	}
}

// failsToStart runs a server that must end by itself, with an exit code and a message.
func failsToStart(t *testing.T, wantCode int, want string, flags ...string) {
	t.Helper()
	out, code := systemtest.Run(t, append([]string{"--port", strconv.Itoa(testkit.FreePort(t)), "--metrics-port", "0"}, flags...)...)
	if code != wantCode || !strings.Contains(out, want) {
		t.Errorf("%v ends with %d, and not with %d and %q:\n%s", flags, code, wantCode, want, out)
	}
}

func TestFailedStartNamesTheSetting(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := strconv.Itoa(taken.Addr().(*net.TCPAddr).Port)
	failsToStart(t, exitPortTaken, "set another metrics_port", "--metrics-port", port)
	failsToStart(t, exitPortTaken, "set another port", "--port", port)
	failsToStart(t, 1, "pid_file", "--pid-file", "/dev/null/pid")
}

func TestSettingsThatAModeRefuses(t *testing.T) {
	t.Parallel()
	failsToStart(t, exitConfig, "send it REPLICAOF instead", "--enable-clustering", "--replicaof", "127.0.0.1", "1")
	failsToStart(t, exitConfig, "a site copies no other server", "--site-id", "1", "--replicaof", "127.0.0.1", "1")
	failsToStart(t, exitConfig, "cluster_join needs enable_clustering", "--join", "127.0.0.1:1")
	failsToStart(t, exitConfig, "set site_id", "--site-peers", "2=127.0.0.1:1")
}

// The health checks of a compose file and of the image, for a server whose password and port are flags.
func TestHealthChecksOfAContainer(t *testing.T) {
	t.Parallel()
	web := strconv.Itoa(testkit.FreePort(t))
	s := testkit.StartBinary(t, "--requirepass", "sesame", "--pidfile", "/dev/null/pid", "--enable-metrics", "--metrics-port", web)
	_, port, _ := net.SplitHostPort(s.Addr)
	file := filepath.Join(t.TempDir(), "image.yaml")
	if err := os.WriteFile(file, []byte("port: "+port+"\nmetrics_port: "+web+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the image's health check", func() bool {
		_, code := systemtest.Run(t, "health", "--config", file, "--or-readyz")
		return code == 0
	})
	f := func(words, want string, wantCode int) {
		t.Helper()
		if out, code := systemtest.Run(t, strings.Fields(words)...); code != wantCode || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s ends with %d: %q", words, code, out)
		}
	}
	f("health --config "+file, "NOAUTH", 1)
	cli := "valkey-cli -p " + port + " -h 127.0.0.1 --no-auth-warning -a sesame "
	f(cli+"ping", "^PONG\n$", 0)
	f(cli+"-n 2 --raw rpush list a --save", "^2\n$", 0)
	f(cli+"-n 2 lrange list 0 -1", "^a\n--save\n$", 0)
	f(cli+"llen list", "^0\n$", 0)
	f(cli, "^$", 0) // an empty standard input
	f("redis-cli -p "+port+" ping", "^NOAUTH", 0)
	f("redis-cli -e -p "+port+" ping", "^NOAUTH", 1)
	s.Stop()
	f("health --or-readyz --config "+file, "refused", 1)
}

// Redis starts as a Sentinel when it is called redis-sentinel: a link of that name does not make a
// HyperKV serve in its place.
func TestLinkNamedSentinel(t *testing.T) {
	t.Parallel()
	link := filepath.Join(t.TempDir(), "redis-sentinel")
	if err := os.Symlink(testkit.Binary(t), link); err != nil {
		t.Fatal(err)
	}
	out, code := testkit.RunProcess(t, testkit.ProcessSpec{Program: link, Args: []string{"sentinel.conf"}})
	if code == 0 || out != "hyperkv: "+config.SentinelRefused+"\n" {
		t.Errorf("exit code %d\n%s", code, out)
	}
}
