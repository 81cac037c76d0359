package importexport

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"hyperkv/engine/embedded"
	"hyperkv/internal/clustertest"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
	"hyperkv/resp"
)

// A recordTest imports into one server.
type recordTest struct {
	*testing.T
	addr string
	c    testkit.Client
	// printed and said are the standard output and the messages of the last import.
	printed, said string
}

func newRecordTest(t *testing.T) *recordTest {
	s := familykit.Serve(t, nil, embedded.Families()...)
	return &recordTest{T: t, addr: s.Addr, c: s.Dial(t)}
}

func (t *recordTest) run(o ImportOptions, paths ...string) error {
	var printed, said strings.Builder
	o.Paths, o.To, o.Messages, o.Records.Stdout = paths, migrate.Address{Host: t.addr}, &said, &printed
	err := Import(t.Context(), o)
	t.printed, t.said = printed.String(), said.String()
	return err
}

// load imports a file into an empty server.
func (t *recordTest) load(name, content string, o RecordOptions) {
	t.Helper()
	if err := t.run(ImportOptions{Flush: true, Records: o}, writeSource(t.T, name, content)); err != nil {
		t.Errorf("%.200q: %v", content, err)
	}
}

func (t *recordTest) contains(got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %.1000v, want %s", got, want)
	}
}

func (t *recordTest) value(want string, command ...string) {
	t.Helper()
	if got := testkit.Must(t.T, t.c, command...).Text(); got != want {
		t.Errorf("%q: %q, want %q", command, got, want)
	}
}

func (t *recordTest) finds(want int64, index, query string, more ...string) {
	t.Helper()
	if got := testkit.Must(t.T, t.c, append([]string{"FT.SEARCH", index, query, "NOCONTENT", "DIALECT", "2"}, more...)...).Elems[0].Int; got != want {
		t.Errorf("%s finds %d, want %d\n%s", query, got, want, t.printed)
	}
}

// indexed checks that the index "x" has all keys, and that the printed lines work as they stand.
func (t *recordTest) indexed(keys int64) {
	t.Helper()
	t.finds(keys, "x", "*")
	testkit.Must(t.T, t.c, "FT.DROPINDEX", "x")
	var reply resp.Value
	for line := range strings.Lines(t.printed) {
		words, _ := resp.SplitArgs([]byte(strings.TrimSpace(line)), nil)
		var command []string
		for _, word := range words {
			command = append(command, string(word))
		}
		reply = testkit.Must(t.T, t.c, command...)
	}
	if len(reply.Elems) < 2 {
		t.Errorf("the example finds nothing:\n%s", t.printed)
	}
	t.finds(keys, "x", "*")
}

func gzipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return out.String()
}

func asUTF16(order binary.AppendByteOrder, text string) string {
	var encoded []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = order.AppendUint16(encoded, unit)
	}
	return string(encoded)
}

func TestRecordsOfCSVAsPeopleSaveIt(test *testing.T) {
	t := newRecordTest(test)
	const plain = "id,name,price\n007,Café €,1.50\n12345678901234567890,\"say \"\"a\"\"\",\n"
	with := func(old, replacement string) string { return strings.ReplaceAll(plain, old, replacement) }
	f := func(content string, o RecordOptions) {
		t.Helper()
		t.load("b.csv", content, o)
		t.value("Café €", "HGET", "b:007", "name")
		t.value("1.50", "HGET", "b:007", "price")
		t.value(`say "a"`, "HGET", "b:12345678901234567890", "name")
		testkit.Expect(test, t.c, "(integer) 2", "HLEN", "b:12345678901234567890")
		testkit.Expect(test, t.c, "(integer) 2", "DBSIZE")
	}
	for _, content := range []string{
		plain, "\ufeff" + with("\n", "\r\n"), with("\n", "\r"), strings.TrimSpace(plain), gzipped(plain), with(",", ";"), with(",", "\t"), with(",", "|"),
		asUTF16(binary.LittleEndian, "\ufeff"+with(",", "\t")), with(",", ", "), "sep=;\r\n" + with(",", ";"), "\ufeffsep=~\n" + with(",", "~"),
		"\n \n" + with("\n", "\n\n,,\n"), with("\n", ",,\n"), with("price\n", "price,,\n"), with("id,name,price", `"ID", name , "price"`), with("007", `"007"`),
	} {
		f(content, RecordOptions{})
	}
	f(with("é €", "\xe9 \x80"), RecordOptions{Encoding: "windows-1252"})
	f("\ufeff"+plain, RecordOptions{Encoding: "windows-1252"})
	f(asUTF16(binary.BigEndian, plain), RecordOptions{Encoding: "UTF-16BE"})
	f(with(",", ":"), RecordOptions{Separator: ":"})

	t.load("b.csv", "id;text;n\n1;\"a\r\nb;\";1,5\n2; 5\" disk ;2,5\n", RecordOptions{})
	t.value("a\nb;", "HGET", "b:1", "text")
	t.value(` 5" disk `, "HGET", "b:2", "text")
	t.load("b.csv", "id;name, full;n\n1;\"a\";2\n", RecordOptions{})
	t.value("a", "HGET", "b:1", "name, full")
	t.load("b.csv", ",a\n0,x\n", RecordOptions{})
	t.value("0", "HGET", "b:1", "column1")
	t.load("My {books}.tsv.gz", gzipped("*a\tb\nx\ty\n"), RecordOptions{ID: []string{"b", "*a", "#"}})
	t.value("y", "HGET", "My_books:y:x:1", "b")
	t.load("b.txt", "id,n\n007,1.50\n", RecordOptions{Type: "json", Prefix: new("")})
	t.value(`{"id":"007","n":"1.50"}`, "JSON.GET", "007")
}

func TestRecordsOfJSON(test *testing.T) {
	t := newRecordTest(test)
	const a, b = `{"id":"007","t":"é \"}"}`, `{"id":18446744073709551615,"n":[{"\"":123456789012345678901234567890},[],{}]}`
	for _, content := range []string{
		a + "\n" + b + "\n", "\ufeff" + a + "\r\n\r\n" + b, "[\n  " + a + ",\n  " + b + "\n]\n", gzipped("[" + a + "," + b + "]"), asUTF16(binary.LittleEndian, "\ufeff"+a+b),
	} {
		t.load("b", content, RecordOptions{})
		t.value(a, "JSON.GET", "b:007")
		t.value(`{"id":18446744073709551615,"n":[{"\"":"123456789012345678901234567890"},[],{}]}`, "JSON.GET", "b:18446744073709551615")
	}
	t.load("b.json", `{"_id":{"$oid":"a1"},"n":1.50,"none":null,"l":[1, 2]}`, RecordOptions{Type: "hash", ID: []string{"_id.$oid"}})
	t.value("1.50", "HGET", "b:a1", "n")
	t.value("[1, 2]", "HGET", "b:a1", "l")
	t.load("b.json", `{"data":[{"id":1}]}`, RecordOptions{})
	t.contains(t.said, `each element of "data"`)

	// --id tells a user's records from an export.
	t.load("b.jsonl", `{"key":"k","type":"string","value":"v"}`, RecordOptions{})
	t.value("v", "GET", "k")
	t.load("b.jsonl", `{"key":"k","type":"string","value":"v"}`, RecordOptions{ID: []string{"key"}})
	t.value(`"v"`, "JSON.GET", "b:k", "value")

	if err := t.run(ImportOptions{Flush: true, Records: RecordOptions{Index: "x", Stdin: strings.NewReader(gzipped(a))}}, "-"); err != nil {
		t.Fatal(err)
	}
	t.value(a, "JSON.GET", "x:007")
}

func TestRecordsOfAFolder(test *testing.T) {
	t := newRecordTest(test)
	dir := filepath.Join(t.TempDir(), "notes")
	add := func(name, content string) {
		_ = os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700) // WriteFile tells
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	load := func() error { return t.run(ImportOptions{Flush: true, Records: RecordOptions{Index: "x"}}, dir+"/") }
	add("a.md", "\ufeff# Red foxes\r\n\r\nThey hunt at night.\r\n")
	add("deep/b c.txt.gz", gzipped("Owls hunt too."))
	add("front.md", "---\ndate: 1\ntitle: \"Bats\"\n---\n# Other\n")
	add("empty.txt", "")
	add("picture.png", "\x89PNG\x00")
	add(".git/c.txt", "hidden")
	t.contains(load(), "<nil>")
	t.contains(t.said, "picture.png")
	t.value("Red foxes", "HGET", "notes:a.md", "title")
	t.value("b c", "HGET", "notes:deep/b c.txt.gz", "title")
	t.value("Bats", "HGET", "notes:front.md", "title")
	t.indexed(4)
	t.finds(2, "x", "hunting")

	add("d.json", `{"text":"Cats hunt mice.","legs":4}`)
	t.contains(load(), "<nil>")
	t.indexed(5)
	t.finds(3, "x", "hunting")

	add("e.json", "{}\n{}")
	t.contains(load(), "e.json:2: a JSON file in a folder must be one object")
	add("a.md", "a\ncaf\xe9")
	t.contains(load(), "a.md:2: the line is not valid in the encoding")
	add("dump.rdb", "REDIS0003\xff")
	t.contains(t.run(ImportOptions{Flush: true}, dir), "has no manifest")
}

func TestRecordsThatAreWrongNameTheirLineAndChangeNothing(test *testing.T) {
	t := newRecordTest(test)
	testkit.Must(test, t.c, "SET", "k", "old")
	with := func(o RecordOptions, name, content, want string) {
		t.Helper()
		t.contains(t.run(ImportOptions{Flush: true, Replace: true, Records: o}, writeSource(test, name, content)), want)
		t.value("old", "GET", "k")
	}
	f := func(name, content, want string) { t.Helper(); with(RecordOptions{}, name, content, want) }
	f("b.csv", "id,a\r\n1,\"x\r\ny\"\r\n\r\n2,x,y\r\n", "b.csv:5: the row has 3 cells, but the header in line 1 names 2")
	f("b.csv", "id,a\n1,x\n2", "b.csv:3: the row has 1 cells")
	f("b.csv", "Report\nid;a\n1;x\n2;y\n", "remove any title")
	f("b.csv", "Report,,\nid,a,b\n1,x,y\n", "remove any title")
	f("b.csv", "id,a\n1,\"x\n2,y\n", "b.csv:2: the quote that opens cell 2 is never closed")
	f("b.csv", "id,a\n1,\"x\"y\n", "b.csv:2: cell 2 goes on")
	f("b.csv", "sep=;\r\nid;a\r\r1; \"x;y\"\n", "b.csv:4: cell 2 has a space before its opening quote")
	f("b.csv", "id,a\n1,x\n\ufeffid,a\n", "b.csv:3: the row repeats the header")
	f("b.csv", "id,a\n1,x\n2,y\n1,z\n", `b.csv:4: the key "b:1" is also that of `)
	f("b.csv", "id,a\n1,x\n ,y\n", `b.csv:3: the key column "id" is empty`)
	f("b.csv", "id,a,a\n1,x,y\n", `b.csv:1: columns 2 and 3 are both named "a"`)
	f("b.csv", "id,,a\n1,,y\n2,x,y\n", "b.csv:3: column 2 has the value")
	f("b.csv", "id,a\n1,x\nid,a\n", "b.csv:3: the row repeats the header")
	f("b.csv", "id,a\n1,\"x\ncaf\xe9\"\n", "b.csv:3: the line is not valid in the encoding")
	f("b.csv", "a;b,c\n1;2,3\n", "b.csv:1: both ',' and ';'")
	f("b.csv", "1,x\n2,y\n", "looks like data")
	f("b.csv", "id,a\n", "has no records")
	f("b.csv", "", "has no records")
	f("b.csv", "PK\x03\x04", "save the sheet as CSV")
	f("b.csv.gz", gzipped("id,a\n1,x\n")[:20], "cut short")
	f("b.jsonl", "{\"id\":1}\n\n{\"id\":2,}\n", "b.jsonl:3: the record is not valid JSON: trailing comma")
	f("b.json", "[{\"id\":1},\r{\"id\":\rNaN}]", "b.json:2: the record is not valid JSON: expected value in line 3")
	f("b.json", "[{\"id\":1},]", "b.json:1: a comma may only stand between two records of an array")
	f("b.jsonl", "{\"id\":1},\n{\"id\":2}", "a comma may only stand between two records of an array")
	f("b.jsonl", "{\"id\":1}\n{\"id\":2\n{\"id\":3}\n", "b.jsonl:2: the record is not valid JSON")
	f("b.jsonl", "{\"id\":1}\n{\"a\":2}\n", `b.jsonl:2: the record has no member "id"`)
	f("b.jsonl", "{\"id\":1}\n{\"id\":\"1\"}\n", "b.jsonl:2: the key")
	f("b.jsonl", `{"id":null}`, "is empty")
	f("b.jsonl", `{"id":1,"a":{"b":1,"b":2}}`, `two members named "b"`)
	f("b.jsonl", `{"id":1,"a":`+strings.Repeat("[", 1<<16), "recursion limit")
	f("b.jsonl", `{"id":1,"a":`+strings.Repeat("[", 1000)+strings.Repeat("]", 1000)+"}", "recursion limit")
	f("b.json", "[{\"id\":1},\n7]", "b.json:2: a record must be a JSON object, but this one is a JSON number")
	f("b.json", "[{\"id\":1},\n", "the array has no end")
	f("b.rdb.gz", gzipped("REDIS0003\xff"), "neither an RDB file")
	with(RecordOptions{ID: []string{"isbn"}}, "b.csv", "id,a\n1,x\n", `no column "isbn" for the key: --id takes one of "id", "a"`)
	with(RecordOptions{Index: "x"}, "b.rdb", "REDIS0003\xff", "are for CSV")
	with(RecordOptions{Index: "x"}, "b.jsonl", oneRecord, "looks like an export")
	with(RecordOptions{Index: "x"}, "b.jsonl", `{"a":[[1]]}`, "no column can be indexed")
	with(RecordOptions{Type: "hash"}, "b.jsonl", `{"a":null}`, "a hash cannot be empty")
	with(RecordOptions{Type: "set"}, "b.csv", "id\n1\n", "neither hash nor json")
	with(RecordOptions{Separator: "ab"}, "b.csv", "id\n1\n", "one ASCII character")
	with(RecordOptions{Encoding: "ebcdic"}, "b.csv", "id\n1\n", `--encoding "ebcdic" is unknown`)

	numbered := writeSource(test, "b.csv", "a\nx\n")
	t.contains(t.run(ImportOptions{Replace: true}, numbered), "--replace would overwrite keys by their numbers")
	t.contains(t.run(ImportOptions{}, numbered, writeRecords(test, oneRecord)), "cannot be imported together")
	t.contains(t.run(ImportOptions{}, "-"), "pass --prefix")
	t.contains(t.run(ImportOptions{Records: RecordOptions{Index: "x", Stdin: strings.NewReader("REDIS0003\xff")}}, "-"), "has an RDB file")
	t.contains(t.run(ImportOptions{SinglePass: true}, writeSource(test, "b.csv", "id\n1\n1\n")), "nothing was written")
	testkit.Expect(test, t.c, "(integer) 1", "DBSIZE")
}

func TestRecordsAllEnterTheirIndex(test *testing.T) {
	t := newRecordTest(test)
	t.load("b.csv", `id,title,weight,zip,big,Price (€),Price €,place,lat_lon,pole,2020,as,Größe,"it's ""x""",$.a,none
1,The Left Hand,1.5,007,9007199254740993,3,"1,5","13.4,52.5","52.5,13.4","1.0,89.0",1,a b,1,x,1,
2,Dune,,10115,1,N/A,"2,5",,"48.1,11.5","1.0,2.0",-2e3,a b,2,y,2,
`, RecordOptions{Index: "x"})
	t.contains(t.printed, `FT.CREATE x ON HASH PREFIX 1 b: SCHEMA id NUMERIC title TEXT weight AS weight NUMERIC zip TAG big TAG 'Price (€)' AS Price TAG 'Price €' AS Price_2 TAG SEPARATOR '|' place GEO lat_lon TAG`)
	t.contains(t.said, `b.csv:3 has "N/A"`)
	t.contains(t.said, `b.csv:2 has "1,5"`)
	t.indexed(2)
	for _, query := range []string{"@zip:{007}", "@big:{9007199254740993}", "@weight:[1 2]", "@place:[13.4 52.5 1 km]", "@_2020:[-2000 0]", "@Größe:[2 2]", "@it_s_x:{y}", "@Price_2:{1,5}", "@a:[2 2]"} {
		t.finds(1, "x", query)
	}

	t.load("b.jsonl", `{"id":"a","v":[1,0.5],"uneven":[1,2],"huge":[1e39,1],"tags":["x y","z"],"ok":true,"mixed":1,"big":9007199254740993,"who":{"full name":"Ann Lee","a<'\"":1},"rows":[{"a":1}],"shape":{"n":1},"at":"13.4,52.5"}
{"id":"b","v":[0,0],"uneven":[1],"huge":[1,1],"tags":"z","ok":"maybe","mixed":"1","big":1,"who":null,"shape":2,"":"e"}
{"id":"c","v":null,"tags":[],"who":[{"full name":7}]}
{"id":"d","v":[],"at":null}
`, RecordOptions{Index: "x"})
	t.contains(t.printed, `'$.v' AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE '$.uneven' AS uneven NUMERIC '$.huge' AS huge NUMERIC '$.tags' AS tags TAG '$.ok' AS ok TAG '$.who["full name"]' AS who_full_name TEXT`)
	for _, name := range []string{"mixed", "big", "rows", "shape"} {
		t.contains(t.said, `"`+name+`" is not indexed`)
	}
	t.indexed(4)
	t.finds(1, "x", "@who_full_name:ann @who_a:[1 1] @ok:{true} @tags:{x y} @shape_n:[1 1] @at:[13.4 52.5 1 km]")
	t.finds(1, "x", "*=>[KNN 1 @v $v]", "PARAMS", "2", "v", "\x00\x00\x80\x3f\x00\x00\x00\x3f")

	var wide []string
	for i := range 1100 {
		wide = append(wide, fmt.Sprint(strings.Repeat("c ", 95), i))
	}
	t.load("b.csv", strings.Join(wide, ",")+"\n"+strings.Repeat("1,", len(wide)), RecordOptions{Index: "x"})
	t.contains(t.said, "some columns are not indexed")
	t.indexed(1)
}

func TestRecordsLeaveAnExistingIndexAlone(test *testing.T) {
	t := newRecordTest(test)
	f := func(replace bool, content, want string) {
		t.Helper()
		t.contains(t.run(ImportOptions{Replace: replace, Records: RecordOptions{Index: "x"}}, writeSource(test, "b.jsonl", content)), want)
	}
	f(false, `{"id":1,"n":1,"v":[1,2]}`, "<nil>")
	f(false, `{"id":1,"n":1,"v":[1,2]}`, "<nil>")
	f(false, `{"id":1,"n":2,"v":[1,2]}`, "is there already")
	f(true, `{"id":1,"n":2,"v":[1,2]}`, "<nil>")
	t.contains(t.said, "is kept")
	f(true, `{"id":2,"n":"x","v":[1,2]}`, "its field n is NUMERIC and not TAG")
	f(true, `{"id":2,"n":1,"v":[1,2,3]}`, "has 2 dimensions and not 3")
	f(true, `{"id":2,"m":1}`, "it has no field m")
	testkit.Expect(test, t.c, "(integer) 1", "DBSIZE")
	t.finds(1, "x", "@n:[2 2]")
}

func TestRecordsReachACluster(test *testing.T) {
	cluster := clustertest.Start(test, 2, map[string]string{"replication_factor": "1"})
	t := &recordTest{T: test, addr: cluster.Address(0), c: cluster.Dial(1)}
	table := "name\n" + strings.Repeat("Ann Lee\n", 100)
	for range 2 {
		t.contains(t.run(ImportOptions{Records: RecordOptions{Index: "x"}}, writeSource(test, "b.csv", table)), "<nil>")
		t.finds(100, "x", "ann")
	}
}
