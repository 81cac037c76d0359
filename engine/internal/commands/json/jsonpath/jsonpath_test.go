package jsonpath

import (
	"strings"
	"testing"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/internal/json/packed"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

const shop = `{"a":[0,1,2,3,4,5],"it's":{"x y":1,"é":2},"max":9,"books":[{"t":"Ab","p":8.5,"tags":["x","y"]},{"t":"Cd","p":12,"old":true},{"t":"äe","p":9,"old":null}]}`

func open(t testing.TB, text string) *document.Document {
	value, err := packed.Parse(nil, []byte(text), packed.Exact)
	if err != nil {
		t.Fatal(err)
	}
	arena, d := new(ds.Arena), new(document.Document)
	t.Cleanup(arena.Close)
	d.Create(value, func(e object.Encoding, root []byte) object.Home {
		home := new(object.Loose)
		home.Begin(arena, e, root)
		return home
	})
	return d
}

func textOf(d *document.Document, v packed.Value) string {
	var p document.Printer
	p.Value(d, v)
	return string(p.Text)
}

// selected returns the matches of a path, or the error. Each match must be at its location.
func selected(t *testing.T, d *document.Document, text string) string {
	var p Path
	if err := p.Parse([]byte(text)); err != nil {
		return err.Error()
	}
	var s Search
	s.Begin(d, true)
	matches, err := s.Locate(&p)
	if err != nil {
		return err.Error()
	}
	var texts []string
	for _, m := range matches {
		v := d.Root()
		for _, rank := range s.Location(m)[1:] {
			children := d.Children(v, int(rank))
			_, v = children.Next()
		}
		if texts = append(texts, textOf(d, m.Value)); textOf(d, v) != texts[len(texts)-1] {
			t.Fatalf("%s: a match is not at %v", text, s.Location(m))
		}
	}
	return strings.Join(texts, " ")
}

func TestPaths(t *testing.T) {
	d := open(t, shop)
	f := func(path, want string) {
		t.Helper()
		if got := selected(t, d, path); got != want {
			t.Errorf("%.60s selects %s, want %s", path, got, want)
		}
	}
	for _, path := range []string{"$.a[1]", ".a[1]", "a[1]", `["a"][1]`, "$.a.[1]", "$[ 'a' ] [ -5 ]", `$["\u0061"][1]`, `$['it\'s']["x y"]`} {
		f(path, "1")
	}
	f(`$["it's"].é`, "2")
	f("$.a[0,0,9,-9,-1]", "0 0 0 5")
	f("$.a[1:5:2,:1,-2:,3:1,::0]", "1 3 0 4 5")
	f("$.a[::-2,4:1:-1,1:4:-1]", "5 3 1 4 3 2")
	f("$.a[99999999999999999999]", "")
	f("$..p", "8.5 12 9")
	f("$..[1]", `1 {"t":"Cd","p":12,"old":true} "y"`)
	f("$.books[1].*", `"Cd" 12 true`)
	f("$.books[?(@.p < $.max)].t", `"Ab"`)
	f("$.books[?@.p>=9.0&&@.p<=9||@.t=='Ab'].t", `"Ab" "äe"`)
	f("$.books[?@.old].t", `"Cd" "äe"`)
	f("$.books[?!@.old].t", `"Ab"`)
	f("$.books[?@.old != true].t", `"Ab" "äe"`)
	f("$.books[?@.old > false].t", `"Cd"`)
	f("$.books[?@.no == @.none].t", "")
	f("$.books[?@.tags[*] == 'y'].t", `"Ab"`)
	f("$.books[?@ == $.books[1]].t", `"Cd"`)
	f("$.books[?@.t =~ '(?i)^c'].t", `"Cd"`)
	f("$.books[?@.t =~ '('].t", "")
	f("$.books[?match(@.t, 'A') || search(@.t, 'e')].t", `"äe"`)
	f("$.books[?length(@.t) == 2 && count(@..*) == 3 && value(@..p) > 9].t", `"Cd"`)
	f("$.books[?@.tags[?@ == 'x']].p", "8.5")

	f("$.", "Error occurred at position 2, expected one of the following: a name, '*', '['")
	f("$.a[01]", "Error occurred at position 6, expected an integer")
	f("$['a", "Error occurred at position 4, expected the end of the string")
	f("$[?"+strings.Repeat("(", 1000), "Error occurred at position 67, the filter is nested too deeply")
	f("$"+strings.Repeat(".a", BytesMax), "Error occurred at position 65536, the path is too long")
}

func TestWorkIsBounded(t *testing.T) {
	deep := open(t, strings.Repeat(`["`+strings.Repeat("a", 200)+`",`, 100)+"1"+strings.Repeat("]", 100))
	for _, path := range []string{
		"$" + strings.Repeat("..*", 30) + ".none",
		"$" + strings.Repeat("[1,1,1,1]", 50),
		"$" + strings.Repeat("..[?$", 20) + strings.Repeat("]", 20),
		"$..[?$..*..* > $..*..*]",
		"$..[?@ =~ '(a?){1000}b']",
		"$..[?@ =~ '" + strings.Repeat("a", patternBytesMax+1) + "']",
	} {
		if got := selected(t, deep, path); got != ErrTooMuchWork.Error() {
			t.Errorf("%.40s selects %.40s", path, got)
		}
	}

	const count = 400_000
	var all Path
	var s Search
	_ = all.Parse([]byte("$..[?@ >= 0]"))
	s.Begin(open(t, "["+strings.Repeat("[1],", count)+"[]]"), true)
	if matches, err := s.Locate(&all); len(matches) != count || err != nil {
		t.Errorf("a search through a large document has %d matches: %v", len(matches), err)
	}
}

func FuzzPath(f *testing.F) {
	for _, seed := range []string{
		"$..a[1:5:2,::-1,'x',*]", `.books[?(@.p < $.max && !(@.t =~ "^A") || @.tags[*] == 'x')]`, `["it\'s"]["\u00e9"]`,
		"$..[?length(@) > count(@.*) || match(value(@.t), @.t) || null != -1.5e3]",
	} {
		f.Add(seed)
	}
	d := open(f, shop)
	f.Fuzz(func(t *testing.T, path string) { selected(t, d, path) })
}
