package importexport

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/aof"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
)

const (
	oneRecord  = `{"key":"k","type":"string","value":{"base64":"/w=="}}` + "\n"
	oneCommand = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n}\n\r\n"
)

// writeSource writes a file, and returns the path of the first element of its name.
func writeSource(t *testing.T, name, content string) string {
	dir := t.TempDir()
	_ = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700) // WriteFile tells
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, strings.Split(name, "/")[0])
}

func importInto(t *testing.T, s *familykit.Server, path string, o ImportOptions) error {
	o.Paths, o.To, o.Messages = []string{path}, migrate.Address{Host: s.Addr}, io.Discard
	return Import(t.Context(), o)
}

func TestAFailedExportDestroysNothing(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	c := s.Dial(t)
	testkit.Must(t, c, "SET", "k", "old")
	refused := func(err error, want string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
		testkit.Expect(t, c, `"old"`, "GET", "k")
	}
	cut := oneCommand + oneCommand[:9]
	for _, row := range [][3]string{
		{"keys.jsonl", "", "is empty"}, {"keys.jsonl", "\ufeff\r\n", "is empty"}, {"keys.json", "[]\n", "is empty"},
		{"appendonly.aof", "", "is empty"}, {"appendonly.aof", "*2\r\n", "is empty"}, {"keys.resp", "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", "is empty"},
		{"keys.resp", cut, "in the middle"}, {"keys.aof", cut, "in the middle"},
		{"backup/snapshots/notes", "", "no complete snapshot"}, {"backup.partial/snapshots/notes", "", "not completed"},
	} {
		path := writeSource(t, row[0], row[1])
		refused(importInto(t, s, path, ImportOptions{Flush: true}), row[2])
		refused(Export(t.Context(), ExportOptions{Path: path, Format: "rdb", Output: writeSource(t, "dump.rdb", "old"), Messages: io.Discard}), row[2])
	}
	refused(importInto(t, s, writeSource(t, "keys.resp", cut), ImportOptions{Replace: true, SinglePass: true}), "in the middle")
	refused(importInto(t, s, writeRecords(t, oneRecord+`{"key":"k","type":"list","value":["a"]}`), ImportOptions{Flush: true}), "comes twice")
	refused(importInto(t, s, os.DevNull, ImportOptions{Flush: true}), "pipe or device")

	for i, err := range []error{
		importInto(t, s, writeSource(t, "keys.jsonl", ""), ImportOptions{Replace: true}),
		importInto(t, s, writeRecords(t, oneRecord+oneRecord), ImportOptions{Flush: true}),
		importInto(t, s, writeSource(t, "appendonly.aof", cut), ImportOptions{Flush: true}),
		importInto(t, s, writeSource(t, "keys.resp", cut), ImportOptions{Flush: true, ReadOptions: ReadOptions{CorruptTailBytesMax: 10}}),
		importInto(t, s, writeSource(t, "dump.rdb", "REDIS0003\xff"), ImportOptions{Flush: true}),
	} {
		if err != nil {
			t.Errorf("import %d: %v", i, err)
		}
	}
	testkit.Expect(t, c, "(integer) 0", "DBSIZE")
}

func TestNoPartOfAnExportIsImported(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	c := s.Dial(t)
	testkit.Must(t, c, "SET", "old", "v")
	source := writeRecords(t, oneRecord+`{"key":"l","type":"list","value":["a"]}{"key":"s","type":"set","value":["a"]}`)
	for _, format := range []string{"jsonl", "resp"} {
		whole, err := exported(t, source, format)
		if err != nil {
			t.Fatal(err)
		}
		ends := 0
		for end := range len(whole) - 1 {
			if end < len("*2\r\n$4\r\nECHO\r\n$21\r\n"+aof.ExportBegins+"\r\n") || whole[end-1] != '\n' && end%7 != 0 {
				continue
			}
			ends++
			for _, o := range []ImportOptions{{}, {Flush: true}} {
				if importInto(t, s, writeSource(t, map[string]string{"jsonl": "keys.jsonl", "resp": "appendonly.aof"}[format], whole[:end]), o) == nil {
					t.Errorf("%q passes for a whole export", whole[:end])
				}
			}
		}
		if testkit.Expect(t, c, "1) \"old\"", "KEYS", "*"); ends < 10 {
			t.Errorf("%d cuts", ends)
		}
		if _, err := exported(t, writeRecords(t, whole+whole), "rdb"); err != nil {
			t.Errorf("two exports in one file: %v", err)
		}
	}
}

// The error is known only when the end mark has been written.
func TestARefusedExportDoesNotLookWhole(t *testing.T) {
	source := writeSource(t, "appendonly.aof", commands("SET k "+strings.Repeat("v", 2*outputBufferBytes), "TS.ADD series 1 2"))
	for format := range formats {
		out, err := exported(t, source, format)
		if _, again := exported(t, writeRecords(t, out), "jsonl"); err == nil || again == nil && out != "" {
			t.Errorf("%s: %v, and then %v", format, err, again)
		}
	}
}
