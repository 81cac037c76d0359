package importexport

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
	"hyperkv/resp"
)

// commands encodes an AOF. Each command is written as words with spaces between them.
func commands(lines ...string) string {
	var text []byte
	for _, line := range lines {
		text = resp.AppendCommandString(text, strings.Fields(line)...)
	}
	return string(text)
}

func TestAnExportLeavesNothingOutUnasked(t *testing.T) {
	const pending = "XADD s 1-1 f v,XGROUP CREATE s g 0,XCLAIM s g alice 0 1-1 FORCE"
	for _, c := range []struct{ writes, lossyFormats, what string }{
		{pending, "", ""},
		{pending + ",XDEL s 1-1", "resp", "deleted stream entries"},
		{"XADD s 1-1 f v,XIDMPRECORD s till receipt 1-1", "rdb valkey resp jsonl", "idempotent IDs"},
		{"SADD s a b,SPEXPIREAT s 4000000000000 MEMBERS 1 a", "valkey", "TTLs of set members"},
		{"SET k v,FT.CREATE places SCHEMA area GEOSHAPE", "rdb valkey resp jsonl", "places"},
	} {
		path := writeSource(t, "appendonly.aof", commands(strings.Split(c.writes, ",")...))
		for format := range formats {
			var said strings.Builder
			o := ExportOptions{Path: path, Format: format, Stdout: io.Discard, Messages: &said}
			err, isLossy := Export(t.Context(), o), strings.Contains(c.lossyFormats, format)
			if (err != nil) != isLossy || isLossy && !strings.Contains(err.Error(), c.what) {
				t.Errorf("%s as %s: %v", c.writes, format, err)
			}
			o.SkipUnsupported = true
			if err := Export(t.Context(), o); err != nil || strings.Contains(said.String(), "left out") != isLossy {
				t.Errorf("%s as %s, skipping: %v\n%s", c.writes, format, err, &said)
			}
		}
	}
}

func TestAnImportLeavesNothingOutUnasked(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	c := s.Dial(t)
	skipping := ImportOptions{ReadOptions: ReadOptions{SkipUnsupported: true}}
	f := func(record, refusal, keysAfterRefusal string) {
		t.Helper()
		testkit.Must(t, c, "DEL", "k")
		path := writeRecords(t, oneRecord+record)
		if err := importInto(t, s, path, ImportOptions{}); (err != nil) != (refusal != "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: %v", record, err)
		}
		testkit.Expect(t, c, "(integer) "+keysAfterRefusal, "EXISTS", "k")
		if err := importInto(t, s, path, skipping); err != nil {
			t.Errorf("%s, skipping: %v", record, err)
		}
		testkit.Expect(t, c, "(integer) 1", "EXISTS", "k")
	}
	f(`{"library":"#!js name=lib\nx"}`, `function library "lib"`, "0")
	f(`{"index":"places","arguments":["SCHEMA","area","GEOSHAPE"]}`, "places", "0")
	const books = `{"database":2,"index":"books","arguments":["PREFIX","1","book:","SCHEMA","title","TEXT"]}`
	f(books, "", "1")
	f(books, "", "1")
	f(strings.Replace(books, "TEXT", "TAG", 1), "already exists", "1")
	f(strings.Replace(books, "book:", "film:", 1), "already exists", "1")
}

func TestAnImportIntoARedisWithoutModulesStopsBeforeItWrites(t *testing.T) {
	redis := testkit.StartRedis8(t)
	c := testkit.Connect(t, redis)
	path := writeSource(t, "appendonly.aof", commands("SET a v", "JSON.SET doc $ 1", "BF.ADD seen x", "TDIGEST.CREATE times", "FT.SUGADD words w 1", "SET z v"))
	o := ImportOptions{Paths: []string{path}, To: migrate.Address{Host: redis.Addr}, Messages: io.Discard}
	err := Import(t.Context(), o)
	for _, key := range []string{"doc", "seen", "times", "words"} {
		if !strings.Contains(fmt.Sprint(err), `"`+key+`"`) {
			t.Errorf("%s is not named: %v", key, err)
		}
	}
	testkit.Expect(t, c, "(integer) 0", "DBSIZE")
	if o.SkipUnsupported = true; Import(t.Context(), o) != nil {
		t.Error("the import fails, though it may skip")
	}
	testkit.Expect(t, c, "(integer) 2", "DBSIZE")
}
