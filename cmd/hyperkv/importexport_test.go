package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func TestImportMistakes(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	good := file("good.rdb", "REDIS0003\xfe\x00\x00\x01k\x01v\xff")
	f := func(want string, args ...string) {
		t.Helper()
		_, errs, failed := hyperkv(t, args...)
		if !failed || !strings.Contains(errs, want) {
			t.Errorf("%q: %v %s", args, failed, errs)
		}
	}
	nobody := "127.0.0.1:" + strconv.Itoa(testkit.FreePort(t))
	f("Name a SOURCE or --from", "import")
	f("--to HOST:PORT is missing", "import", good)
	f("no such file", "import", filepath.Join(dir, "none.rdb"), "--to", nobody)
	f(`neither an RDB file nor an append-only file: it begins with "nonsense!"`, "import", file("x", "nonsense! and more"), "--to", nobody)
	f("has no manifest", "import", dir, "--to", nobody)
	f("refused", "import", good, "--to", nobody)
	f("unbalanced quotes", "import", file("bad.conf", "requirepass \"x\n"), "--to", nobody)
	f("would start empty", "import", file("empty.conf", "appendonly yes\ndir "+dir+"\n"), "--to", nobody)
	f("no such file", "import", file("none.conf", "dbfilename nonesuch.rdb\ndir "+dir+"\n"), "--to", nobody)

	f("export what?", "export")
	f("exclude each other", "export", good, "--from", nobody)
	f(`"xml" is none of`, "export", good, "--format", "xml")
	f("refused", "export", "--from", nobody)
	to := filepath.Join(dir, "out.rdb")
	f("something stands behind the end of the RDB file, from byte 17 on", "export", file("more.rdb", "REDIS0003\xfe\x00\x00\x01k\x01v\xffmore"), "-o", to)
	f("ends at byte 14", "export", file("cut.rdb", "REDIS0003\xfe\x00\x00\x01k"), "-o", to)
	f(`the value of the key "k" at 11 is of the unknown type 99`, "export", file("new.rdb", "REDIS0099\xfe\x00\x63\x01k\x01v\xff"), "--format", "jsonl", "-o", to)
	f(`the key "k"`, "export", file("dup.rdb", "REDIS0003\xfe\x00\x04\x01k\x02\x01f"), "--format", "resp", "-o", to)
	f("no such file or directory", "export", good, "-o", filepath.Join(dir, "none", "out.rdb"))
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "out.rdb") {
			t.Errorf("%s was left behind", e.Name())
		}
	}
}

// The process says by its exit code that something went wrong, and where.
func TestImportExitCode(t *testing.T) {
	to := systemtest.StartWithDebug(t, 2)
	testkit.Must(t, testkit.Connect(t, to), "SET", "k", "other")
	path := filepath.Join(t.TempDir(), "dump.rdb")
	if err := os.WriteFile(path, []byte("REDIS0003\xfe\x00\x00\x01k\x01v\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	systemtest.Fails(t, `the key "k" in database 0 is there already`, "import", path, "--to", to.Addr)
	systemtest.Contains(t, systemtest.Succeeds(t, "import", path, "--to", to.Addr, "--replace"), "imported 1 keys")
}

// Without a server, a redis.conf is what there is to print.
func TestImportSettings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(path, []byte("port 7000\nappendonly yes\nrename-command KEYS \"\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	out, errs, failed := hyperkv(t, "import", path)
	if failed || !strings.Contains(out, "port: 7000\n") || !strings.Contains(out, "host: \"127.0.0.1 -::1\"\n") || errs != "note: "+path+":3: rename-command has no counterpart\n"+
		"note: "+path+": host is 127.0.0.1 -::1: a Redis without password serves only its own machine, unless protected-mode is no\n" {
		t.Errorf("%v %q %q", failed, out, errs)
	}
	if _, errs, failed := hyperkv(t, "check", systemtest.WriteConfig(t, out)); failed {
		t.Error(errs)
	}
}

func TestEmptyDumpIsNoConfiguration(t *testing.T) {
	dump := filepath.Join(t.TempDir(), "dump.rdb")
	if err := os.WriteFile(dump, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, _, failed := hyperkv(t, "check", dump); !failed {
		t.Error(out)
	}
}

func TestCheckReadsJSONLines(t *testing.T) {
	const first, last = `{"key":"a","type":"string","value":"1","first":true}` + "\n", `{"key":"b","type":"string","value":"2","last":true}` + "\n"
	for lines, wantWhole := range map[string]bool{first + last: true, first: false} {
		export := filepath.Join(t.TempDir(), "keys.jsonl")
		if err := os.WriteFile(export, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, _, failed := hyperkv(t, "check", export); failed == wantWhole || wantWhole && !strings.Contains(out, "ok, 2 keys") {
			t.Errorf("%s: %s", lines, out)
		}
	}
}

// A log is exported in every format, from what its commands have made.
func TestExportOfLog(t *testing.T) {
	dir := t.TempDir()
	log := filepath.Join(dir, "appendonly.aof")
	deadline := strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10)
	library := "#!lua name=lib\nredis.register_function('f', function() return 7 end)"
	var text []byte
	for _, line := range []string{"SELECT 3", "SET a 1 PXAT 1000", "INCR a", "SET b 1", "PEXPIREAT b " + deadline, "INCR b"} {
		text = resp.AppendCommandString(text, strings.Fields(line)...)
	}
	text = resp.AppendCommandString(text, "FUNCTION", "LOAD", library)
	if err := os.WriteFile(log, text, 0o600); err != nil {
		t.Fatal(err)
	}
	out, errs, failed := hyperkv(t, "export", log, "--format", "jsonl")
	if want := `{"library":` + strconv.Quote(library) + `,"first":true}` + "\n" + `{"database":3,"key":"b","type":"string","expires_at":` + deadline + `,"value":"2","last":true}` + "\n"; failed || out != want {
		t.Errorf("%s\n%s\nwant\n%s", errs, out, want)
	}
	out, errs, failed = hyperkv(t, "export", log, "--format", "resp")
	if failed || !strings.Contains(out, "SET\r\n$1\r\nb\r\n$1\r\n2\r\n") || !strings.Contains(out, deadline) || strings.Contains(out, "$1\r\na\r\n") {
		t.Errorf("%s\n%s", errs, out)
	}
	file := filepath.Join(dir, "dump.rdb")
	if _, errs, failed := hyperkv(t, "export", log, "-o", file); failed {
		t.Fatal(errs)
	}
	c := testkit.ConnectTo(t, "tcp", systemtest.StartRedisIn(t, dir).Addr)
	testkit.Must(t, c, "SELECT", "3")
	if n := testkit.Must(t, c, "DBSIZE").Text() + testkit.Must(t, c, "GET", "b").Text(); n != "12" {
		t.Errorf("Redis has %s", n)
	}
}

// Fields that expire need a version that says so; a newer file becomes one for older servers
// when nothing in it needs a newer one.
func TestExportVersions(t *testing.T) {
	dir := t.TempDir()
	f := func(header, body, want string) {
		t.Helper()
		b := append([]byte(header+"\xfe\x00"+body), 0xff)
		b = append(b, 0, 0, 0, 0, 0, 0, 0, 0)
		from, to := filepath.Join(dir, "from.rdb"), filepath.Join(dir, "to.rdb")
		if err := os.WriteFile(from, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, errs, failed := hyperkv(t, "export", from, "-o", to); failed {
			t.Fatal(errs)
		}
		out, err := os.ReadFile(to)
		if err != nil || !bytes.HasPrefix(out, []byte(want)) {
			t.Errorf("%q %v, want %s", out, err, want)
		}
	}
	f("REDIS0012", "\x14\x01s\x0a\x0a\x00\x00\x00\x01\x00\x81x\x02\xff", "REDIS0010") // a set in a form of 7.2
	f("VALKEY080", "\x16\x01h\x01\x01f\x01v\x88\x13\x00\x00\x00\x00\x00\x00", "REDIS0012")
	f("REDIS0006", "\x00\x01k\x01v", "REDIS0010")
}

// From a file to a search result in two commands.
func TestImportATable(t *testing.T) {
	to := systemtest.StartWithDebug(t, 2)
	path := filepath.Join(t.TempDir(), "books.csv")
	if err := os.WriteFile(path, []byte("isbn;title\r\n0441478123;The Left Hand of Darkness\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, errs, failed := hyperkv(t, "import", path, "--to", to.Addr, "--key", "isbn"); !failed || !strings.Contains(errs, "--id names the column") {
		t.Error(errs)
	}
	out, errs, failed := hyperkv(t, "import", path, "--to", to.Addr, "--id", "isbn", "--prefix", "", "--index", "books")
	if failed || out != "FT.CREATE books ON HASH PREFIX 1 '' SCHEMA isbn TAG title TEXT\nFT.SEARCH books @title:Left\n" {
		t.Errorf("%q %s", out, errs)
	}
	systemtest.Contains(t, testkit.Ask(t, testkit.Connect(t, to), "FT.SEARCH", "books", "darkness", "NOCONTENT"), `"0441478123"`)
}
