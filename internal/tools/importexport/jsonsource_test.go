package importexport

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
)

// exportedRecords are as export writes them.
const exportedRecords = `{"library":"#!lua name=lib\nredis.register_function('f', function() return 1 end)","first":true}
{"database":0,"key":"text","type":"string","expires_at":4000000000000,"value":"10 € \"\\\n\u0000😀�"}
{"database":0,"key":"","type":"string","idle":7,"frequency":9,"value":""}
{"database":9,"key":{"base64":"/wA="},"type":"string","value":{"base64":"/wA="}}
{"database":9,"key":"list","type":"list","value":["a","7","a"]}
{"database":9,"key":"set","type":"set","value":["1","2"]}
{"database":9,"key":"expiring set","type":"set","value":["a",["b",4000000000001],["c",4000000000000]]}
{"database":9,"key":"zset","type":"zset","value":[["c","-inf"],["a",1.5],["d",1e+300],["b","inf"]]}
{"database":9,"key":"hash","type":"hash","value":[["f","v"]]}
{"database":9,"key":"expiring hash","type":"hash","value":[["f","v"],["g","w",4000000000001],["h","x",4000000000000]]}
{"database":9,"key":"no entries","type":"stream","value":{"entries":[],"last_id":"7-1","max_deleted_id":"7-1","entries_added":1,"groups":[]}}
{"database":9,"key":"stream","type":"stream","value":{"entries":[["7-1",["f","v"]],["8-0",["g","w","h","x"]]],"last_id":"9-0","max_deleted_id":"9-0","entries_added":3,"groups":[{"name":"g","last_id":"8-0","entries_read":2,"consumers":[{"name":"idle","seen_at":5},{"name":"worker","seen_at":6,"active_at":6}],"pending":[["7-1",1,6,2],["8-0",1,6,1]]}]},"last":true}
`

func writeRecords(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func exported(t testing.TB, path, format string) (string, error) {
	var out strings.Builder
	err := Export(t.Context(), ExportOptions{Path: path, Format: format, Stdout: &out, Messages: io.Discard})
	return out.String(), err
}

func TestJSONAsEditorsSaveIt(t *testing.T) {
	inUTF16 := func(order binary.AppendByteOrder, text string) (encoded []byte) {
		for _, unit := range utf16.Encode([]rune(text)) {
			encoded = order.AppendUint16(encoded, unit)
		}
		return encoded
	}
	var indented bytes.Buffer
	array := "[" + strings.ReplaceAll(strings.TrimSpace(exportedRecords), "\n", ",\n") + "]"
	if err := json.Indent(&indented, []byte(array), "", "\t"); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"as written": exportedRecords, "with a mark and CRLF": "\ufeff" + strings.ReplaceAll(exportedRecords, "\n", "\r\n"), "with CR": strings.ReplaceAll(exportedRecords, "\n", "\r"),
		"with blank lines": "\n \n" + strings.ReplaceAll(exportedRecords, "\n", " \n\n"), "without the last line end": strings.TrimSpace(exportedRecords),
		"UTF-16":            string(inUTF16(binary.LittleEndian, "\ufeff"+exportedRecords)),
		"an indented array": indented.String(),
		"other spellings":   strings.NewReplacer("4000000000000,", "4e12,", `"7",`, "7,", "1.5", `"1.5"`, `"list","v`, `"LIST","v`, "😀", `\ud83d\ude00`).Replace(exportedRecords),
	} {
		if got, err := exported(t, writeRecords(t, text), "jsonl"); got != exportedRecords || err != nil {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
	}
}

func TestJSONReachesAServerAndAnRDBFile(t *testing.T) {
	path := writeRecords(t, exportedRecords+`{"key":"empty","type":"list","value":[]}{"key":"short","type":"stream","value":{"entries":[["1-1",["f","v"]]]}}`)
	s := familykit.Serve(t, nil, embedded.Families()...)
	if err := Import(t.Context(), ImportOptions{Paths: []string{path}, To: migrate.Address{Host: s.Addr}, Messages: io.Discard}); err != nil {
		t.Fatal(err)
	}
	c := s.Dial(t)
	for _, row := range [][2]string{
		{"FCALL f 0", "1"}, {"PEXPIRETIME text", "4000000000000"}, {"DBSIZE", "3"}, {"XLEN short", "1"}, {"SELECT 9", "OK"}, {"DBSIZE", "9"},
		{"LINDEX list 1", `"7"`}, {"ZSCORE zset b", "inf"}, {"XPENDING stream g", "worker"},
		{"HPEXPIRETIME expiring_hash FIELDS 1 g", "4000000000001"}, {"SPEXPIRETIME expiring_set MEMBERS 1 b", "4000000000001"},
	} {
		words := strings.Fields(row[0])
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "_", " ")
		}
		if got := testkit.Ask(t, c, words...); !strings.Contains(got, row[1]) {
			t.Errorf("%s: %s", row[0], got)
		}
	}
	// An RDB file for Redis has only one of idle time and frequency.
	kept := slices.DeleteFunc(slices.Collect(strings.Lines(exportedRecords)), func(line string) bool {
		return strings.Contains(line, "frequency")
	})
	file, err := exported(t, writeRecords(t, strings.Join(kept, "")), "rdb")
	if back, _ := exported(t, writeRecords(t, file), "jsonl"); err != nil || back != strings.Join(kept, "") {
		t.Errorf("%v\n%s", err, back)
	}
}

func TestWrongJSONNamesItsLineAndImportsNothing(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	value := func(kind, value string) string { return fmt.Sprintf(`{"key":"k","type":%q,"value":%s}`, kind, value) }
	for record, want := range map[string]string{
		`{"key":"k","type":"string","value":"v"`:                               "no JSON",
		`{"key":"k","type":"string","value":"v","expire_at":5}`:                "expire_at",
		`{"key":"k","type":"string","value":"v","expires_at":4000000000}`:      "looks like seconds",
		`{"key":"k","type":"string","value":"v","database":70000}`:             "no database",
		`{"key":"k","type":"string","value":"v","database":-1}`:                "no whole number",
		`{"key":"k","value":"v"}`:                                              "a record needs",
		`7`:                                                                    "does not belong",
		value("string", "\"caf\xe9\""):                                         "not UTF-8",
		value("string", `"\udce9"`):                                            "no character",
		value("string", `{"name":"x"}`):                                        "no text",
		value("string", `{"base64":"?"}`):                                      "base64",
		value("list", `["a",null]`):                                            "no text",
		value("list", `"a"`):                                                   "does not belong",
		value("set", `["a","a"]`):                                              `the key "k"`,
		value("set", `[["a",9000000000000000000]]`):                            "too late",
		value("zset", `[["a","nan"]]`):                                         "no score",
		value("hash", `[["f"]]`):                                               "[field, value]",
		value("json", `"{}"`):                                                  "none of string",
		value("stream", `{"entries":[["2-1",["f","v"]],["1-1",["f","v"]]]}`):   "not above",
		value("stream", `{"entries":[["2-1",["f"]]]}`):                         "in pairs",
		value("stream", `{"entries":[["2-1",["f","v"]]],"last_id":"1-1"}`):     "behind the entries",
		value("stream", `{"groups":[{"name":"g","pending":[["1-1",0,1,1]]}]}`): "no consumer",
	} {
		path := writeRecords(t, value("string", `"first"`)+"\r\n\r\n"+record+"\r\n")
		err := Import(t.Context(), ImportOptions{Paths: []string{path}, To: migrate.Address{Host: s.Addr}, Messages: io.Discard})
		if got := fmt.Sprint(err); !strings.Contains(got, path+":3: ") || !strings.Contains(got, want) {
			t.Errorf("%s: %v", record, err)
		}
	}
	testkit.Expect(t, s.Dial(t), "(integer) 0", "DBSIZE")
}

func FuzzJSONRecord(f *testing.F) {
	for record := range strings.Lines(exportedRecords) {
		f.Add([]byte(record))
	}
	f.Fuzz(func(t *testing.T, record []byte) {
		if hand, err := newValueEncoder().encodeRecord(record); err == nil {
			if err := hand(migrate.NewJSON(io.Discard)); err != nil {
				t.Fatal(err)
			}
		}
	})
}
