package doctor

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// command runs "hyperkv doctor" without settings from the environment.
func command(t *testing.T, args ...string) (out string, code int) {
	t.Helper()
	return testkit.RunProcess(t, testkit.ProcessSpec{Args: append([]string{"doctor"}, args...), Dir: t.TempDir(), Env: []string{}})
}

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "hyperkv.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// configuration is a file with an address at which nothing listens.
func configuration(t *testing.T, more string) string {
	host, port, _ := net.SplitHostPort(unused())
	return write(t, fmt.Sprintf("host: %s\nport: %s\nmetrics_port: 0\n%s", host, port, more))
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	codes := map[string]int{"ok": 0, "note": 0, "warning": 2, "problem": 3}
	f := func(least int, args ...string) {
		t.Helper()
		out, code := command(t, append(args, "--json")...)
		var result struct {
			Level    string
			Findings []struct{ Check, Level, Text string }
		}
		// The machine of the test may add warnings of its own.
		if err := json.Unmarshal([]byte(out), &result); err != nil || code != codes[result.Level] || code < least || code > max(least, 2) || len(result.Findings) < len(checks) {
			t.Errorf("%q ends with %d (%v): %s", args, code, err, out)
		}
	}
	f(0, "-c", configuration(t, "max_connections: 100"))
	f(2, "-c", configuration(t, "eviction_policy: lfu"), "--no-server")
	host, port, _ := net.SplitHostPort(unused())
	f(3, "--host", host, "--port", port)

	fails := func(text string, args ...string) {
		t.Helper()
		if out, code := command(t, append([]string{"-c", configuration(t, "")}, args...)...); code != 1 || !strings.Contains(out, text) {
			t.Errorf("%q ends with %d: %s", args, code, out)
		}
	}
	fails("1 mistake in the configuration", "-c", configuration(t, "max_memory: much"))
	fails("--timeout must be", "--timeout", "0s")
	fails("--keys must be", "--keys", "-1")
	fails("leave out --host", "--no-server", "--host", host, "--port", port)
	fails("writing the report", "--report", filepath.Join(t.TempDir(), "none", "report"))
}

// Everything that is not to be handed on has this in it.
var planted = regexp.MustCompile(`(?i)planted`)

func TestReportHasNoSecrets(t *testing.T) {
	t.Parallel()
	const secrets = "auth_password: planted-password\nmasterauth: planted-masterauth\nmasteruser: planted-masteruser\n" +
		"cluster_password: planted-cluster\nsite_password: planted-site\ntls_key_file_pass: planted-tls\ntls_client_key_file_pass: planted-tls-client\n" +
		"node_zone: scheme://who:planted@where\nslowlog_log_slower_than: 0\nmax_connections: 777\n" +
		"users: |\n  user planted-user on >planted-of-user ~* &* +@all\n  user planted-little on >planted-of-little ~planted:* +info +select +scan +memory\n"
	s, c := start(t, "--config", write(t, secrets))
	deaf := testkit.Connect(t, s)
	logIn(t, c, "planted-password")
	do(t, c, "SETRANGE planted-key 9000000 planted-value", "HSET planted-hash planted-field planted-value", "PUBLISH planted-channel planted")
	testkit.Ask(t, c, "EVAL", "return redis.error_reply('PLANTED error')", "0")
	do(t, deaf, "AUTH planted-user planted-of-user", "CLIENT SETNAME planted-client", "CLIENT SETINFO LIB-NAME planted-library")
	stopReading(t, deaf, c)
	_, port, _ := net.SplitHostPort(s.Addr)

	f := func(printed, reported []string, args ...string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "report.json")
		out, _ := command(t, append(args, "--report", path)...)
		report := read(t, path)
		if planted.MatchString(report) || !json.Valid([]byte(report)) {
			t.Errorf("%q: %s", args, report)
		}
		for _, text := range printed {
			if !strings.Contains(out, text) {
				t.Errorf("%q does not print %q: %s", args, text, out)
			}
		}
		for _, text := range reported {
			if !strings.Contains(report, text) {
				t.Errorf("%q does not report %q: %s", args, text, report)
			}
		}
		if info, _ := os.Stat(path); info.Mode().Perm() != 0o600 {
			t.Errorf("its mode is %v", info.Mode())
		}
	}
	settings := []string{`"auth_password": "(set, not shown)"`, `"max_connections": "777"`}
	f([]string{"planted-key", "planted-client", "planted-user"}, append(settings, "Found 1 key", "wait for 1 client", `"used_memory"`), "--port", port, "--password", "planted-password")
	f([]string{"NOPERM"}, []string{"could not all be inspected"}, "--port", port, "--user", "planted-little", "--password", "planted-of-little")
	f([]string{"WRONGPASS"}, []string{"refuses to answer"}, "--port", port, "--user", "planted-user", "--password", "planted-wrong")
	f(nil, settings, "-c", configuration(t, secrets))
}

// The page has a row for each check, and its user may do all that the doctor does.
func TestPage(t *testing.T) {
	t.Parallel()
	page := read(t, "../../../docs/doctor.md") + read(t, "../../../docs/reference/doctor.md")
	for _, c := range checks {
		if !strings.Contains(page, "\n| `"+c.name+"` |") {
			t.Errorf("no row for %s", c.name)
		}
	}
	rules := regexp.MustCompile(`(?m)^ACL SETUSER doctor on >(\S+) .*$`).FindStringSubmatch(page)
	if rules == nil {
		t.Fatal("the page has no user")
	}
	single, c := start(t)
	cluster := testkit.StartCluster(t, 1, "--replication-factor", "1", "--storage-backend", "lmdb", "--site-id", "1", "--site-peers", "2="+unused())
	for s, c := range map[*testkit.Server]*testkit.Conn{single: c, cluster.Nodes[0]: cluster.Dial(t, 0)} {
		await(t, c, "OK", "SET k v")
		do(t, c, rules[0])
		o := against(t, s, nil)
		o.Login.User, o.Login.Password = "doctor", rules[1]
		expect(t, examine(t, o), "big-keys", OK, "largest of 1 ")
		testkit.Expect(t, c, "(empty array)", "ACL", "LOG")
	}
}
