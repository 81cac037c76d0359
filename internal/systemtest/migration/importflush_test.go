package migration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func libraryNamed(name string) string {
	return "#!lua name=" + name + "\nredis.register_function('" + name + "', function() return 1 end)"
}

// --flush deletes nothing until all of each source has been read, and then keys and libraries.
func TestImportFlush(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, files := t.TempDir(), t.TempDir()
	file := func(name, content string) string {
		must(os.WriteFile(filepath.Join(files, name), []byte(content), 0o600))
		return filepath.Join(files, name)
	}
	source := testkit.StartBinary(t, "--data-dir", dir, "--repl-diskless-sync-delay", "0", "--databases", "32")
	from := testkit.Connect(t, source)
	testkit.Must(t, from, "FUNCTION", "LOAD", libraryNamed("shop"))
	testkit.Must(t, from, "SET", "k", strings.Repeat("imported", 1<<17), "EXAT", "4000000000")
	testkit.Must(t, from, "SADD", "set", "a", "b")
	testkit.Must(t, from, "ACL", "SETUSER", "nosync", "on", ">pw", "~*", "+@all", "-sync")
	dump, backup, far := filepath.Join(files, "dump.rdb"), filepath.Join(files, "backup"), filepath.Join(files, "far.rdb")
	systemtest.Succeeds(t, "export", "--from", source.Addr, "-o", dump)
	systemtest.Succeeds(t, "backup", dir, backup)
	testkit.Must(t, from, "MOVE", "set", "31")
	systemtest.Succeeds(t, "export", "--from", source.Addr, "-o", far)
	systemtest.DoLines(t, from, "SELECT 31", "MOVE set 0")
	whole, err := os.ReadFile(dump)
	must(err)
	damaged := slices.Clone(whole)
	damaged[len(damaged)-1] ^= 1 // the checksum, which is read last
	halfCopied := filepath.Join(files, "half")
	must(os.CopyFS(halfCopied, os.DirFS(backup)))
	must(os.Remove(systemtest.Files(t, halfCopied, "snapshots/snapshot-*.json")[0]))
	systemtest.Fails(t, "no complete snapshot", "restore", halfCopied, t.TempDir(), "--force")
	unreadable := [][]string{
		{file("cut.rdb", string(whole[:len(whole)-20]))},
		{dump, file("damaged.rdb", string(damaged))},
		{file("damaged.aof", "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\nrubbish\r\n*1\r\n$4\r\nPING\r\n")},
		{dir}, // in use
		{far},
		{halfCopied},
		{dump, file("empty.jsonl", "")},
		{"--from", "redis://nosync:pw@" + source.Addr},
	}

	for name, start := range map[string]func(t *testing.T) *testkit.Server{
		"server": func(t *testing.T) *testkit.Server { return testkit.StartBinary(t) },
		"cluster": func(t *testing.T) *testkit.Server {
			return testkit.StartCluster(t, 1, "--replication-factor", "1").Nodes[0]
		},
		"redis": func(t *testing.T) *testkit.Server { return systemtest.StartRedisIn(t, t.TempDir()) },
	} {
		t.Run(name, func(t *testing.T) {
			target := start(t)
			to := testkit.Connect(t, target)
			fill := func() {
				testkit.Must(t, to, "SET", "old", "1")
				testkit.Must(t, to, "FUNCTION", "LOAD", "REPLACE", libraryNamed("shop"))
				testkit.Must(t, to, "FUNCTION", "LOAD", libraryNamed("old"))
			}
			fill()
			for _, words := range unreadable {
				systemtest.Fails(t, "nothing was deleted", slices.Concat([]string{"import", "--flush", "--to", target.Addr}, words)...)
				testkit.Expect(t, to, "(integer) 1", "DBSIZE")
				testkit.Expect(t, to, "(integer) 1", "FCALL", "old", "0")
			}
			for _, words := range [][]string{{dump}, {backup}, {"--from", source.Addr}} {
				if said := systemtest.Succeeds(t, slices.Concat([]string{"import", "--flush", "--to", target.Addr}, words)...); !strings.Contains(said, "imported 2 keys") {
					t.Errorf("%q: %s", words, said)
				}
				testkit.Expect(t, to, "(integer) 2", "DBSIZE")
				testkit.Expect(t, to, "(integer) 1048576", "STRLEN", "k")
				testkit.Expect(t, to, "(integer) 4000000000", "EXPIRETIME", "k")
				testkit.Expect(t, to, "(integer) 1", "FCALL", "shop", "0")
				fill() // fails if the old library has stayed
			}
			testkit.Must(t, to, "ACL", "SETUSER", "loader", "on", ">pw", "~*", "+@all", "-function|flush")
			if said := systemtest.Succeeds(t, "import", dump, "--flush", "--to", "redis://loader:pw@"+target.Addr); !strings.Contains(said, "libraries of functions were not deleted") {
				t.Error(said)
			}
			testkit.Expect(t, to, "(integer) 2", "DBSIZE")
		})
	}
}
