package migration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func findsBook(t *testing.T, c *testkit.Conn) {
	t.Helper()
	testkit.AwaitReply(t, c, "loading:0", "INFO", "persistence")
	testkit.Expect(t, c, "1) (integer) 1\n2) \"book:1\"", "FT.SEARCH", "shelf", "whale @year:[1851 1851]", "NOCONTENT")
}

func findsBookByWords(t *testing.T, c *testkit.Conn) {
	t.Helper()
	findsBook(t, c)
	testkit.Expect(t, c, "1) (integer) 1\n2) \"book:1\"", "FT.SEARCH", "books", "leviathan", "NOCONTENT")
	testkit.Expect(t, c, `1) "Ahab"`+"\n"+`2) "\xff"`, "FT.DICTDUMP", "books")
}

func succeeds(t *testing.T, args ...string) (notes string) {
	t.Helper()
	_, notes, failed := hyperkv(t, args...)
	if failed {
		t.Fatalf("%q: %s", args, notes)
	}
	return notes
}

func TestIndexesInExportsAndImports(t *testing.T) {
	t.Parallel()
	dir, files := t.TempDir(), t.TempDir()
	from, to := systemtest.StartDurable(t, dir, "always", 2), systemtest.StartWithDebug(t, 3)
	systemtest.DoLines(t, testkit.Connect(t, from), "SELECT 2", "HSET book:1 title whale year 1851", "FT.CREATE books SCHEMA title TEXT year NUMERIC", "FT.ALIASADD shelf books",
		"FT.SYNUPDATE books g whale leviathan", "FT.DICTADD books Ahab \xff")
	c := testkit.Connect(t, to)
	systemtest.DoLines(t, c, "SELECT 2", "FT.CREATE books SCHEMA other TAG")
	systemtest.Fails(t, `the search index "books" of database 2`, "import", "--from", from.Addr, "--to", to.Addr)
	succeeds(t, "import", "--from", from.Addr, "--to", to.Addr, "--replace")
	succeeds(t, "import", "--from", from.Addr, "--to", to.Addr)
	findsBookByWords(t, c)

	sources := []string{dir}
	for _, format := range []string{"rdb", "resp", "jsonl"} {
		file := filepath.Join(files, "dump."+format)
		if notes := succeeds(t, "export", "--from", from.Addr, "--format", format, "-o", file); strings.Contains(notes, "search indexes") != (format == "rdb") {
			t.Errorf("%s: %s", format, notes)
		}
		sources = append(sources, file)
	}
	from.Kill()
	for _, source := range sources {
		succeeds(t, "import", source, "--to", to.Addr, "--flush")
		findsBookByWords(t, c)
	}

	redis := systemtest.StartRedisIn(t, files)
	testkit.AwaitReply(t, testkit.Connect(t, redis), "db2:keys=1", "INFO", "keyspace")
	systemtest.Fails(t, "unknown command", "import", dir, "--to", redis.Addr, "--flush")
	systemtest.Contains(t, succeeds(t, "import", dir, "--to", redis.Addr, "--flush", "--skip-unsupported"), `left out: the search index "books" of database 2`, "unknown command")
	redis.Kill()
	c = testkit.Connect(t, systemtest.StartDurable(t, files, "always", 2))
	testkit.Must(t, c, "SELECT", "2")
	findsBookByWords(t, c)
}

func TestIndexesInTheAOFOfARedis(t *testing.T) {
	t.Parallel()
	var log []byte
	for _, line := range []string{
		"_FT._CREATEIFNX flushed SCHEMA t TEXT", "FLUSHALL", "HSET book:1 title whale year 1851", "_FT._CREATEIFNX books SCHEMA title TEXT",
		"FT._ALTERIFNX books SCHEMA ADD year NUMERIC", "_FT._ALIASADDIFNX shelf books", "FT._CREATEIFNX shapes SCHEMA s GEOSHAPE",
		"HSET old:1 t whale", "FT._CREATEIFNX old PREFIX 1 old: SCHEMA t TEXT", "FT._DROPINDEXIFX old DD",
		"_FT.SYNUPDATE books g whale leviathan", "FT.SYNUPDATE shapes g a b", "_FT.DICTADD books Ahab \xff gone", "FT.DICTDEL books gone",
	} {
		log = resp.AppendCommandString(log, strings.Fields(line)...)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "appendonly.aof"), log, 0o600); err != nil {
		t.Fatal(err)
	}
	systemtest.Contains(t, succeeds(t, "export", filepath.Join(dir, "appendonly.aof"), "--format", "valkey", "--without-json", "--skip-unsupported", "-o", filepath.Join(t.TempDir(), "out")), "search indexes")
	imported := systemtest.StartWithDebug(t, 2)
	systemtest.Contains(t, succeeds(t, "import", filepath.Join(dir, "appendonly.aof"), "--to", imported.Addr, "--skip-unsupported"), `"shapes"`, "GEOSHAPE")
	started := systemtest.StartDurable(t, dir, "always", 2)
	findsBook(t, testkit.Connect(t, started))
	systemtest.Contains(t, started.Log(), "shapes")
	started.Kill()
	for _, s := range []*testkit.Server{imported, systemtest.StartDurable(t, dir, "always", 3)} {
		c := testkit.Connect(t, s)
		findsBookByWords(t, c)
		testkit.Expect(t, c, `1) "books"`, "FT._LIST")
		testkit.Expect(t, c, "(integer) 1", "DBSIZE")
	}
}
