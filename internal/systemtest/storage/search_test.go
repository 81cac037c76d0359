package storage

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// indexesOf tells which indexes and aliases the first three databases have, and what each finds.
func indexesOf(c client) string {
	var b strings.Builder
	for database := range 3 {
		c.do(fmt.Sprint("SELECT ", database))
		fmt.Fprintln(&b, c.ask("FT._LIST"), c.ask("FT.DICTDUMP books"), c.ask("FT.SYNDUMP books"), c.ask("FT.SEARCH books third NOCONTENT"))
		for _, name := range []string{"books", "shelf", "documents", `"\xff\x00"`} {
			fmt.Fprintln(&b, c.ask("FT.SEARCH "+name+" * NOCONTENT LIMIT 0 100"), c.ask("FT.SEARCH "+name+` "@year:[3 5]" NOCONTENT`))
		}
	}
	c.do("SELECT 0")
	return b.String()
}

func writeBooks(from int) (commands []string) {
	for i := from; i < from+10; i++ {
		commands = append(commands, fmt.Sprintf("HSET book:%d title title%[1]d year %d", i, i%7), fmt.Sprintf(`JSON.SET document:%d $ '{"year":%d}'`, i, i%7))
	}
	return commands
}

const createBooks = "FT.CREATE books PREFIX 1 book: SCHEMA title TEXT"

// Each step changes the definitions. The last one leaves some.
var definitionSteps = [][]string{
	append(writeBooks(0), createBooks, "FT.ALIASADD shelf books", "FT.CREATE documents ON JSON SCHEMA $.year AS year NUMERIC"),
	append(writeBooks(10), "FT.ALTER books SCHEMA ADD year NUMERIC", "SELECT 2", `FT.CREATE "\xff\x00" SCHEMA year NUMERIC`, "HSET other year 4", "SELECT 0"),
	{"FT.SYNUPDATE shelf 3 title3 title23 third", "FT.SYNUPDATE books odd SKIPINITIALSCAN skipinitialscan", `FT.DICTADD books "\xff\x00" Word gone`, "FT.DICTDEL books gone"},
	append([]string{`EVAL "redis.call('FLUSHALL')" 0`}, writeBooks(20)...),
	{"FT.ALIASUPDATE shelf documents", "FT.DROPINDEX books DD"},
	append(append([]string{"MULTI", "FLUSHDB", createBooks}, writeBooks(30)...), "EXEC"),
	{"FLUSHALL"},
	append(writeBooks(40), createBooks, "FT.ALIASADD shelf books", "FT.DICTADD books last"),
}

// A twin without a disk and without kills gets the same commands.
func TestIndexesSurviveKills(t *testing.T) {
	t.Parallel()
	for _, name := range append([]string{"memory"}, real...) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, twin := t.TempDir(), start(t, "memory", "appendonly=no")
			p, before := launch(t, name, dir), ""
			restart := func(shards int, after string) {
				p.Kill()
				p = launch(t, name, dir, "--worker-threads", strconv.Itoa(shards))
				if got, want := indexesOf(p.client), indexesOf(twin.client); got != want {
					t.Fatalf("after %s:\n%s\nwant\n%s", after, got, want)
				}
			}
			for i, step := range definitionSteps {
				twin.do(step...)
				if now := indexesOf(twin.client); now == before {
					t.Fatalf("step %d changes nothing", i)
				} else {
					before = now
				}
				p.do(step...)
				restart(1+i%3, fmt.Sprint("the AOF of step ", i))
				if name == "memory" {
					p.do("SAVE", "SAVE")
				} else {
					p.do("DEBUG DEMOTE")
				}
				restart(1+(i+i/3)%3, fmt.Sprint("the snapshot or checkpoint of step ", i))
			}
			p.Kill()
			mustSay(t, ": ok", "check", dir)
		})
	}
}

func TestIndexesSurviveConversionsBackupsAndReloads(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := start(t, "memory", "data_dir="+dir)
	s.do(definitionSteps[0]...)
	s.do("SAVE")
	s.do(definitionSteps[1]...)
	s.do(definitionSteps[2]...)
	want := indexesOf(s.client)
	same := func(c client, after string) {
		t.Helper()
		if got := indexesOf(c); got != want {
			t.Fatalf("after %s:\n%s\nwant\n%s", after, got, want)
		}
	}
	for _, command := range []string{"DEBUG RELOAD", "DEBUG LOADAOF"} {
		s.do(command)
		same(s.client, command)
	}
	if err := s.stop(); err != nil {
		t.Fatal(err)
	}
	for _, name := range append(real[:len(real):len(real)], "memory") {
		systemtest.Succeeds(t, "convert", dir, "--to", name)
		p := launch(t, name, dir)
		same(p.client, "the conversion to "+name)
		backup := filepath.Join(t.TempDir(), "backup")
		systemtest.Succeeds(t, "backup", dir, backup)
		restored := client{systemtest.StartRestored(t, backup, 3), t}
		restored.await("INFO persistence", "loading:0")
		same(restored, "a backup of "+name)
		p.Stop()
	}
}

// The data is not damaged, so no start may fall back on an older snapshot.
func TestIndexOfAMissingDatabaseRefusesTheStart(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"memory", anyReal(t)} {
		dir := t.TempDir()
		s := start(t, name, "data_dir="+dir, "appendonly=no")
		s.do("SAVE", "SELECT 9", createBooks, "SAVE")
		if err := s.stop(); err != nil {
			t.Fatal(err)
		}
		if _, err := tryStart(t, name, "data_dir="+dir, "appendonly=no", "databases=4"); err == nil || !strings.Contains(err.Error(), `"books" of database 9`) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFlushOfOnlyAnIndexCountsAsAChange(t *testing.T) {
	t.Parallel()
	s := start(t, "memory", "appendonly=no")
	s.do(createBooks, "SAVE", "FLUSHDB")
	if changes := s.fact("rdb_changes_since_last_save"); changes == 0 {
		t.Error("no snapshot would be due")
	}
}

func TestLibraryKeepsIndexes(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"data_dir": t.TempDir(), "aof_enabled": "no"}
	for _, commands := range [][]string{{createBooks, "HSET book:1 title whale"}, nil} {
		kv, err := embedded.Open(settings)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range commands {
			testkit.Must(t, kv, words(command)...)
		}
		systemtest.Contains(t, testkit.Ask(t, kv, "FT.SEARCH", "books", "whale"), "book:1")
		if err := kv.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestQueryInsideAUnitKeepsToItsMemory(t *testing.T) {
	t.Parallel()
	s := start(t, anyReal(t), "data_dir="+quickDir(t), withinSmallLimit, "appendonly=no")
	s.do("FT.CREATE ix SCHEMA tag TAG")
	page := strings.Repeat("x", 50_000)
	testkit.Load(t, s.Conn, 800, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "tag", "a", "page", page} })
	const query = "FT.AGGREGATE ix * GROUPBY 1 @tag REDUCE COUNT 0"
	s.expect(query, `"800"`)
	s.do("MULTI", query)
	s.expect("EXEC", "OOM the query needs more memory")
}

// Each value that a build loads can be demoted again, so there always seems to be a way to make room.
func TestBuildStopsAtTheLimitOfABackend(t *testing.T) {
	t.Parallel()
	const documents, limit = 12_000, 8 << 20
	for _, name := range real {
		s := start(t, name, "data_dir="+quickDir(t), fmt.Sprint("max_memory=", limit), "appendonly=no", "search_timeout=0")
		testkit.Load(t, s.Conn, documents, func(i int) []string {
			var text strings.Builder
			for word := range 30 {
				fmt.Fprintf(&text, "w%dx%d ", i, word)
			}
			return []string{"HSET", strconv.Itoa(i), "body", text.String()}
		})
		s.do("FT.CREATE ix SCHEMA body TEXT")
		s.expect("FT.SEARCH ix * LIMIT 0 0", "OOM the index lacks documents")
		time.Sleep(time.Second) // the keepers try to go on with each tick
		if bytes := s.fact("search_used_memory_indexes"); bytes > limit*11/10 {
			t.Errorf("%s: the index has %d bytes", name, bytes)
		}
		s.do("CONFIG SET maxmemory 64mb")
		s.expect("FT.SEARCH ix * LIMIT 0 0", strconv.Itoa(documents))
	}
}
