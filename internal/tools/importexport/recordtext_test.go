package importexport

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// folder makes a folder "n" from names and contents.
func (t *recordTest) folder(files map[string]string) string {
	dir := filepath.Join(t.TempDir(), "n")
	_ = os.Mkdir(dir, 0o700) // WriteFile tells
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func (t *recordTest) refuses(name, content string, o RecordOptions, want string) {
	t.Helper()
	t.contains(t.run(ImportOptions{Flush: true, Records: o}, writeSource(t.T, name, content)), want)
}

func TestRecordsWithoutSpacesAreProseOrTags(test *testing.T) {
	t := newRecordTest(test)
	f := func(kind, query string, values ...string) {
		t.Helper()
		t.load("b.csv", "c\n"+strings.Join(values, "\n"), RecordOptions{Index: "x"})
		t.contains(t.printed, "SCHEMA c "+kind)
		t.indexed(int64(len(values)))
		t.finds(1, "x", query)
	}
	f("TEXT", "ラーメン", "とても美味しいラーメンでした。また行きたいです。", "店員の対応が悪かった。")
	f("TEXT", "电池", "这个手机的电池非常耐用", "一般")
	f("TEXT", "好吃", "好吃，再来", "一般")
	f("TEXT", "라면", "라면이 맛있어요", "별로")
	f("TEXT", "*อร่อย*", "อาหารร้านนี้อร่อยมากและบริการดีมาก", "ไม่ดี")
	t.contains(t.said, "with *word*")
	f("TAG", "@c:{山田太郎}", "山田太郎", "佐々木花子", "김민수", "서울특별시", "กรุงเทพมหานคร")
	f("TAG", "@c:{一般}", "https://example.com/中华人民共和国国务院", "一般")
	for _, category := range []string{"スマートフォンアクセサリー用品", "Бытовая техника для кухни", "เครื่องใช้ไฟฟ้าภายในบ้านและสำนักงาน"} {
		f("TAG", "@c:{本}", category, category, category, "本")
	}
	f("NUMERIC", "@c:[5 5]", " 5 ", ".5", "-.5e1")
}

func TestRecordsAreInTheNamedOrMarkedEncoding(test *testing.T) {
	t := newRecordTest(test)
	ansi := RecordOptions{Encoding: "windows-1252"}
	const lake = "Zürich’s lake"
	dir := t.folder(map[string]string{"old.txt.gz": gzipped("caf\xe9"), "marked.md": "\ufeff" + lake, "unmarked.md": "é"})
	t.contains(t.run(ImportOptions{Records: ansi}, dir), "<nil>")
	t.value("café", "HGET", "n:old.txt.gz", "text")
	t.value(lake, "HGET", "n:marked.md", "text")
	t.value("Ã©", "HGET", "n:unmarked.md", "text")

	// The second byte of this character is a backslash.
	t.load("b.jsonl", "{\"id\":1,\"a\":\"\x95\\\"}", RecordOptions{Encoding: "Shift_JIS"})
	t.value(`"表"`, "JSON.GET", "b:1", "a")

	refuses := func(name, content string, o RecordOptions, line string) {
		t.Helper()
		t.refuses(name, content, o, name+line)
		t.refuses(name, content, o, "--encoding")
	}
	refuses("b.csv", "id,a\r1,"+strings.Repeat("x", 1<<17)+"\r2,\xe9", RecordOptions{}, ":3: ")
	refuses("b.csv", "\ufeffid,a\n1,\xe9\n", ansi, ":2: ")
	refuses("b.csv", "id,a\n1,x\n2,\x81\n", RecordOptions{Encoding: "shift_jis"}, ":3: ")
	refuses("b.csv", asUTF16(binary.LittleEndian, "\ufeffid,a\n1,")+"\x00\xd8x\x00", RecordOptions{}, ":2: ")
	refuses("b.jsonl", "{\"id\":1}\n{\"id\":\"\xe9\"}", RecordOptions{}, ":2: ")
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		refuses("b.csv", asUTF16(order, "id,a\n1,x\n"), RecordOptions{}, ":1: ")
		refuses("b.jsonl", asUTF16(order, `{"id":1}`), RecordOptions{}, ":1: ")
	}
}

func TestRecordsWhoseQuotesAreText(test *testing.T) {
	t := newRecordTest(test)
	const merging = "id\ta\n1\t\"open\n2\tx\n3\t5\"\n"
	for content, want := range map[string]string{"id\ta\n1\t\"Hi\" she said\n": `"Hi" she said`, "id\ta\n1\t\"open\n": `"open`, merging: `"open`} {
		t.refuses("b.tsv", content, RecordOptions{}, "pass --quoting none")
		t.load("b.tsv", content, RecordOptions{Quoting: "none"})
		t.value(want, "HGET", "b:1", "a")
	}
	t.load("b.tsv", merging, RecordOptions{Quoting: "csv"})
	t.value("open\n2\tx\n3\t5", "HGET", "b:1", "a")
	t.load("b.tsv", "id\ta\n1\t\"Hi\"\n", RecordOptions{})
	t.contains(t.said, "b.tsv:2: the quotes around a cell are removed")
	t.load("b.csv", strings.ReplaceAll(merging, "\t", ","), RecordOptions{})
	t.contains(t.said, "b.csv:2: quotes join several lines")
	if t.load("b.csv", "id,a\n1,\"two\nlines\"\n", RecordOptions{}); strings.Contains(t.said, "--quoting") {
		t.Error(t.said)
	}
	t.refuses("b.csv", "id,a\n1,\"x,y\"\n", RecordOptions{Quoting: "none"}, "no value can contain the separator")
	t.refuses("b.csv", "id\n1\n", RecordOptions{Quoting: "no"}, "neither csv nor none")
}

func TestRecordsOfMongoexport(test *testing.T) {
	t := newRecordTest(test)
	t.load("b.json", `{"_id":{"$oid":"65a1"},"a":"x"}
{"_id":{"$numberLong":"7"}}
{"_id":{"$date":{"$numberLong":"8"}}}
{"_id":{"$binary":{"base64":"QQ==","subType":"04"}}}`, RecordOptions{Index: "x"})
	testkit.Expect(test, t.c, "(integer) 4", "EXISTS", "b:65a1", "b:7", "b:8", "b:QQ==")
	t.indexed(4)
	t.refuses("b.json", `{"_id":{"$oid":"1","shard":2}}`, RecordOptions{}, "is an array or an object")
}

func TestRecordsOfAFolderHaveTheirTitles(test *testing.T) {
	t := newRecordTest(test)
	for content, want := range map[string]string{
		"---\na: 1\n---\n# Bats\ntitle: in the body\n": "Bats",
		"---\r\ntitle: Say \"hi\"\r\n---\r\n":          `Say "hi"`,
		"---\ntitle: 'It''s'\n---\n":                   "It's",
		"---\ntitle: \"A \\\"b\\\"\"\n---\n":           `A "b"`,
		"---\ntitle: >-\n  Long\n---\n":                "a",
		"---\ntitle:\n---\n\n## C# ##\n":               "C#",
	} {
		t.contains(t.run(ImportOptions{Flush: true}, t.folder(map[string]string{"a.md": content})), "<nil>")
		t.value(want, "HGET", "n:a.md", "title")
	}
	dir := t.folder(map[string]string{"b.md": "x"})
	if err := os.Symlink("gone", filepath.Join(dir, "a.md")); err != nil {
		t.Skip(err)
	}
	t.contains(t.run(ImportOptions{}, dir), "a.md is a link to a file that does not exist")
}
