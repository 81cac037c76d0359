package main

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// toolsFor are command lines of all tools that talk to a server, without the flags that name it. Each
// has to print its text once it has logged in.
func toolsFor(t *testing.T, dataDir, dump string) map[string][]string {
	return map[string][]string{
		"PONG":            {"health"},
		"no node":         {"cluster", "status"},
		"and has run for": {"doctor", "--keys", "0", "--json"},
		"single server":   {"top", "--json"},
		"all checksums":   {"backup", dataDir, filepath.Join(t.TempDir(), "backup")},
		"exported":        {"export", "--format", "jsonl"},
		"imported":        {"import", dump, "--replace"},
		"requests per":    {"bench", "-t", "get", "-n", "1", "-c", "1", "-q"},
	}
}

func TestToolsTakeTheFlagsOfRedisCLI(t *testing.T) {
	testkit.Slow(t)
	const password = "p@ss/w:rd"
	dir, dump := t.TempDir(), filepath.Join(t.TempDir(), "dump.rdb")
	s := testkit.StartBinary(t, "--data-dir", dir, "--repl-diskless-sync-delay", "0")
	host, port, _ := net.SplitHostPort(s.Addr)
	f := func(works bool, flags ...string) {
		t.Helper()
		for want, tool := range toolsFor(t, dir, dump) {
			out, errs, failed := hyperkv(t, slices.Concat(tool, flags)...)
			if strings.Contains(out+errs, want) != works || !works && !failed || strings.Contains(out+errs, "Usage:") {
				t.Errorf("%s %q: failed: %v\n%.300s%s", tool[0], flags, failed, out, errs)
			}
		}
	}
	systemtest.Succeeds(t, "export", "-p", port, "-o", dump)
	t.Setenv(authVariable, password)
	f(true, "-h", host, "-p", port) // meant for another server: redis-cli goes on too

	testkit.Must(t, testkit.Connect(t, s), "CONFIG", "SET", "requirepass", password)
	f(true, "-p", port)
	f(false, "-p", port, "-a", "wrong")
	t.Setenv(authVariable, "wrong")
	f(true, "-h", host, "-p", port, "-a", password, "--no-auth-warning")
	f(true, "-u", "redis://default:"+password+"@"+s.Addr+"/0")
	f(false, "-h", host, "-p", port)

	s.Stop()
	f(false, "-h", host, "-p", port, "-a", password)
}

func TestBareHStaysHelp(t *testing.T) {
	for _, tool := range []string{"", "serve", "cli", "health", "doctor", "top", "cluster", "cluster status", "backup", "backup list", "restore", "import", "export", "bench", "health -p 1"} {
		for _, flag := range []string{"-h", "--help"} {
			if out, errs, failed := hyperkv(t, append(strings.Fields(tool), flag)...); failed || !strings.Contains(out, "Usage:") {
				t.Errorf("%s %s: %s%s", tool, flag, out, errs)
			}
		}
	}
	for line, want := range map[string]string{
		"health -h -p 1":                                       "the host is missing",
		"health -h 127.0.0.1:1":                                "write -h 127.0.0.1 -p 1",
		"health -p 70000":                                      "up to 65535",
		"health -u http://HUSH@127.0.0.1:1":                    "a URL is written",
		"bench -u redis://HUSH%@127.0.0.1:1":                   "write % as %25",
		"export -u redis://:HUSH@127.0.0.1:1/3":                "names a database",
		"export --from redis://:HUSH@127.0.0.1:x":              "--from: a port is",
		"export --from 127.0.0.1:1 -p 1":                       "give one of them",
		"export -u redis://u:@127.0.0.1:1":                     "give any password",
		"export --from redis://127.0.0.1:1?db=3&password=HUSH": "options behind ?",
		"export dump.rdb -p 1":                                 "exclude each other",
	} {
		if _, errs, failed := hyperkv(t, strings.Fields(line)...); !failed || !strings.Contains(errs, want) || strings.Contains(errs, "HUSH") {
			t.Errorf("%s: %s", line, errs)
		}
	}
}

func TestConnectFlags(t *testing.T) {
	f := func(line, inEnvironment, configured, want string) {
		t.Helper()
		t.Setenv(authVariable, inEnvironment)
		var flags connectFlags
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.add(fs, usualNames)
		if err := fs.Parse(strings.Fields(line)); err != nil || flags.check() != nil {
			t.Fatal(line, err, flags.check())
		}
		_, have := flags.address("configured", "1")
		who := flags.login(configured)
		if have += " " + who.User + ":" + who.Password; flags.tls.given() {
			have += " tls"
		}
		if have != want {
			t.Errorf("%s: %s, want %s", line, have, want)
		}
	}
	f("-h [::1]", "", "", "[::1]:1 :")
	f("-h db -s /run/socket --pass p", "", "", "/run/socket :p")
	f("--socket /run/socket --auth p", "", "", "/run/socket :p")
	f("-u redis://db", "", "", "db:6379 :")
	f("-u redis://p@db:2", "", "", "db:2 :p")
	f("-u REDISS://u%40:a%2Fb+#@[::1]:2/0?protocol=3", "", "", "[::1]:2 u@:a/b+# tls")
	f("-p 3 -a old -u valkey://:p@[::1]", "", "", "[::1]:3 :p")
	f("-u redis://u:p@db:2 -p 3 -a q", "", "", "db:3 u:q")
	f("", "env", "", "configured:1 :env")
	f("", "env", "file", "configured:1 :file")
	f("-h db", "env", "file", "db:1 :env")
	f("-h db", "", "file", "db:1 :file")
	f("--user u", "env", "file", "configured:1 u:env")
	f("--password=", "", "file", "configured:1 :")
	f("-a flag", "env", "file", "configured:1 :flag")
}

// A backup reaches its server where the flags say, and only the server of its directory.
func TestBackupAtAnotherAddress(t *testing.T) {
	dir, sockets := t.TempDir(), t.TempDir()
	socket, moved := filepath.Join(sockets, "a"), filepath.Join(sockets, "b")
	testkit.StartBinary(t, "--data-dir", dir, "--unixsocket", socket)
	if err := os.Rename(socket, moved); err != nil {
		t.Fatal(err)
	}
	systemtest.Succeeds(t, "backup", dir, filepath.Join(t.TempDir(), "backup"), "-s", moved)
	systemtest.Fails(t, "another server answers there", "backup", dir, "--to", t.TempDir(), "-u", "redis://"+testkit.StartBinary(t).Addr)
}
