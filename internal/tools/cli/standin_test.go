package cli

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Under the names redis-cli and valkey-cli, each line has the output and the exit code of the real program, or is refused.
func TestStandsInForRedisCLI(t *testing.T) {
	t.Parallel()
	s, dir := testkit.StartRedis8(t), t.TempDir()
	c := testkit.Connect(t, s)
	for _, line := range []string{"ACL SETUSER reader on nopass +@all", "ACL SETUSER ops on >p@ss +@all", "ACL SETUSER ops >other"} {
		testkit.Must(t, c, strings.Fields(line)...)
	}
	for database := range 16 {
		testkit.Must(t, c, "SELECT", fmt.Sprint(database))
		testkit.Must(t, c, "SET", "db", fmt.Sprint(database))
	}
	_, port, _ := net.SplitHostPort(s.Addr)
	script := filepath.Join(dir, "script.lua")
	if err := os.WriteFile(script, []byte("return {KEYS, #KEYS, ARGV, {err='E x'}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, variable := range map[string]string{"redis-cli": "REDIS8", "valkey-cli": "VALKEY9"} {
		if os.Getenv(variable) == "" {
			testkit.Lacking(t, "the test needs", variable)
		}
		ours, theirs := filepath.Join(dir, name), filepath.Join(filepath.Dir(os.Getenv(variable)), name)
		if err := os.Symlink(testkit.Binary(t), ours); err != nil {
			t.Fatal(err)
		}
		// A line has variables, then arguments, and behind " < " the standard input. '' is an empty argument.
		run := func(program, line string) (string, int) {
			line, stdin, _ := strings.Cut(strings.NewReplacer("ADDR", s.Addr, "SCRIPT", script).Replace(line), " < ")
			words, env := strings.Fields(line), []string{}
			for len(words) > 0 && strings.Contains(words[0], "=") {
				env, words = append(env, words[0]), words[1:]
			}
			if i := slices.Index(words, "''"); i >= 0 {
				words[i] = ""
			}
			out, _, code := executeIn(t, env, program, stdin, slices.Concat([]string{"-h", "127.0.0.1", "-p", port}, words)...)
			return out, code
		}
		same := func(lines ...string) {
			t.Helper()
			for _, line := range lines {
				want, wantCode := run(theirs, line)
				if have, code := run(ours, line); have != want || code != wantCode {
					t.Errorf("%s %s: %q with exit code %d, want %q with %d", name, line, have, code, want, wantCode)
				}
			}
		}
		same("-u redis://ADDR/3 GET db", "-n 3 -u redis://ADDR/0 GET db", "-u redis://ADDR/3 -n 0 GET db", "-n 3 -u redis://ADDR/ GET db",
			"-u redis://ADDR/3 -u redis://ADDR GET db", "-u redis://ADDR/010 GET db", "-n 010 GET db", "-r 010 GET db", "-u redis://127.0.0.1/2 GET db",
			"-u redis://ADDR/3?protocol=3 GET db", "-u redis://ADDR/3 < GET db\n", "-u redis://ADDR/3 --scan --count 5")
		same("-u redis://reader:@ADDR ACL WHOAMI", "--user reader -a '' ACL WHOAMI", "--user reader --pass x ACL WHOAMI", "--user reader ACL WHOAMI",
			"REDISCLI_AUTH= --user reader ACL WHOAMI", "REDISCLI_AUTH=p@ss --user ops ACL WHOAMI", "-u redis://ops:p%40ss@ADDR ACL WHOAMI",
			"-a unneeded PING", "-u redis://unneeded@ADDR PING", "REDISCLI_AUTH=unneeded PING", "REDISCLI_AUTH=wrong --user ops -a other ACL WHOAMI",
			"HYPERKV_IMAGE_VOLUME=/data REDIS_PASSWORD=other --user ops ACL WHOAMI")
		if name == "valkey-cli" {
			same("VALKEYCLI_AUTH=other --user ops ACL WHOAMI", "VALKEYCLI_AUTH=other REDISCLI_AUTH=wrong --user ops ACL WHOAMI")
		} else {
			same("VALKEYCLI_AUTH=wrong REDISCLI_AUTH=other --user ops ACL WHOAMI")
		}
		same("NOSUCH", "-e NOSUCH", "-r 2 NOSUCH", "--no-raw NOSUCH", "--csv NOSUCH", "-c < NOSUCH\nPING\n", "-e < NOSUCH\nPING\n", "GET none", "-r 0 PING",
			"--csv --raw ECHO a", "--no-raw --raw ECHO a", "--json --csv ECHO a", "-x ECHO < a", "--eval SCRIPT a b , c , d", "--eval SCRIPT", "-c --eval SCRIPT a/b",
			"-s "+filepath.Join(dir, "none")+" PING", "--nosuch PING")
		for _, flags := range []string{"-u redis://ADDR?db=3", "-u redis://ADDR/x", "-u redis://ADDR/99", "-u redis://ops:@ADDR", "-u rediss://ADDR -t 0.2",
			"-u unix:///none", "-n 0x3", "-n ''", "-n -1", "--user ops -a wrong", "--pipe", "--askpass", "-X tag", "--quoted-input", "-d ,", "--cluster call"} {
			if out, code := run(ours, flags+" FLUSHALL"); out != "" || code != 1 {
				t.Fatalf("%s %s is not refused: %q with exit code %d", name, flags, out, code)
			}
			testkit.Expect(t, c, `"15"`, "GET", "db")
		}
		if out, code := run(ours, "--version"); !strings.HasPrefix(out, name+" ") || code != 0 {
			t.Errorf("%s --version: %q with exit code %d", name, out, code)
		}
	}
}
