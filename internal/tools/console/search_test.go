package console_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/console/internal/browse"
)

// east and north are vectors of two FLOAT32.
const east, north = "\x00\x00\x80?\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x00\x80?"

// fillIndexes makes the index books, with 45 hashes and one that it cannot take, and the index orders, with one JSON document.
func fillIndexes(t *testing.T, c *testkit.Conn) {
	testkit.Must(t, c, strings.Fields("FT.CREATE orders ON JSON PREFIX 1 order: SCHEMA $.customer.city AS city TAG $.id AS id NUMERIC")...)
	testkit.Must(t, c, strings.Fields("FT.CREATE books PREFIX 1 book: SCHEMA title TEXT year NUMERIC SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")...)
	testkit.Load(t, c, 44, func(i int) []string {
		return []string{"HSET", fmt.Sprintf("book:%02d", i), "title", "plain tales", "year", fmt.Sprint(1900 + i), "v", east}
	})
	testkit.Must(t, c, "HSET", "book:"+markup+"\xff", "title", "odd "+markup, "year", "2000", "v", north)
	testkit.Must(t, c, "HSET", "book:undated", "year", markup)
	testkit.Must(t, c, "JSON.SET", "order:1", "$", order)
}

// query asks the index books in dialect 2, unless the request says otherwise.
func (v *visitor) query(request object) browse.Matches {
	v.t.Helper()
	return ask[browse.Matches](v, "query", ofBooks(request))
}

func ofBooks(request object) object {
	all := object{"index": []byte("books"), "dialect": 2}
	maps.Copy(all, request)
	return all
}

func fieldsOf(m browse.Match) (text string) {
	for _, field := range m.Fields {
		text += fmt.Sprintf("%s=%s ", field[0].Data, field[1].Data)
	}
	return text
}

func TestIndexesAreListed(t *testing.T) {
	t.Parallel()
	s, c, v := loggedIn(t)
	fillIndexes(t, c)
	v.query(nil) // which waits for the build
	list := ask[browse.Indexes](v, "indexes", object{"name": []byte("books")})
	books, d := list.Indexes[0], list.Definition
	equal(t, "books", fmt.Sprint(list.Count, books.OnJSON, books.Documents, books.Bytes > 0, books.Progress, books.Failures, books.Obstacle), "2 false 45 true 1 1")
	equal(t, "orders is on JSON", list.Indexes[1].OnJSON, true)
	equal(t, "the keys", fmt.Sprintf("%s %s", d.Prefixes[0].Data, d.LastErrorKey.Data), "book: book:undated")
	var fields []string
	for _, f := range d.Fields {
		fields = append(fields, fmt.Sprintf("%s %s %s", f.Name.Data, f.Type, f.Options.Data))
	}
	equal(t, "the fields", strings.Join(fields, "|"), "title TEXT WEIGHT 1|year NUMERIC SORTABLE|v VECTOR algorithm FLAT data_type FLOAT32 dim 2 distance_metric L2")
	has(t, v.post("indexes", object{"name": []byte("orders")}, nil), `"lastError":null`)
	has(t, v.post("indexes", object{"database": 1, "name": []byte("books")}, nil), `{"indexes":[],"count":0,"definition":null}`)
	has(t, v.post("indexes", object{"database": -1}, nil), "400 ")

	// A user learns nothing of keys, or of databases, that are not the user's.
	testkit.Must(t, c, strings.Fields("ACL SETUSER clerk on >pw db=0 ~order:* +@read +select +ft._list")...)
	testkit.Must(t, c, strings.Fields("ACL SETUSER getter on >pw ~* +get")...)
	clerk, getter := s.visit(t), s.visit(t)
	has(t, clerk.login("clerk", "pw")+getter.login("getter", "pw"), "200 ")
	list = ask[browse.Indexes](clerk, "indexes", object{"name": []byte("books")})
	has(t, list.Indexes[0].Problem, "NOPERM")
	equal(t, "what the clerk sees", fmt.Sprint(list.Indexes[0].Documents, list.Definition, list.Indexes[1].Documents), "0 <nil> 1")
	has(t, clerk.post("query", ofBooks(nil), nil), "403 ")
	has(t, clerk.post("indexes", object{"database": 1}, nil), "403 ")
	has(t, getter.post("indexes", object{}, nil), "403 ", "ft._list")
}

func TestQueries(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t, "--worker-threads", "3")
	fillIndexes(t, c)
	f := func(request object, want string) {
		t.Helper()
		page := v.query(request)
		equal(t, fmt.Sprint(request), fmt.Sprintf("%d from %d of %d: %s", len(page.Matches), page.Offset, page.Total, page.Matches[0].Key.Data), want)
	}
	f(object{"query": " "}, "20 from 0 of 45: book:00")
	f(object{"query": "tales", "page": 2}, "4 from 40 of 44: book:40")
	f(object{"query": "@year:[1910 1940]", "sortBy": []byte("year"), "descending": true, "page": 1}, "11 from 20 of 31: book:20")
	f(object{"query": "-odd tales", "dialect": 1}, "20 from 0 of 45: book:00")
	f(object{"query": "-odd tales"}, "20 from 0 of 44: book:00")
	nearest := object{"query": "*=>[KNN 2 @v $v AS distance]", "parameters": `v "\x00\x00\x00\x00\x00\x00\x80?"`}
	f(nearest, "2 from 0 of 2: book:"+markup+"\xff")
	has(t, fieldsOf(v.query(nearest).Matches[1]), "distance=2 ", "v="+east)
	equal(t, "a JSON document", fieldsOf(v.query(object{"index": []byte("orders"), "onJSON": true, "sortBy": []byte("id")}).Matches[0]),
		`id=9007199254740993 customer={"name":"Ada Lovelace","city":"London"} items=[{"sku":"lamp","count":2,"price":19.9}] coupons=[] paid=true `)

	has(t, v.post("query", ofBooks(object{"query": "@year:[1"}), nil), "Syntax error")
	has(t, v.post("query", ofBooks(object{"database": 1}), nil), "such index")
	has(t, v.post("query", ofBooks(object{"parameters": `v "`}), nil), "400 ", "quotes")
	has(t, v.post("query", ofBooks(object{"dialect": 3}), nil), "400 ", "dialect")
	has(t, v.post("query", ofBooks(object{"page": -1}), nil), "400 ")

	// Long names and values are cut, and huge documents are left out.
	key := "book:" + strings.Repeat("k", 10_000)
	testkit.Must(t, c, "HSET", key, "title", "wide")
	testkit.Load(t, c, 30, func(i int) []string { return []string{"HSET", key, fmt.Sprint("f", i), strings.Repeat("x", 5000)} })
	var page browse.Matches
	said := v.post("query", ofBooks(object{"query": "wide"}), &page)
	wide := page.Matches[0]
	equal(t, "a wide match", fmt.Sprint(len(wide.Key.Data), wide.Key.Bytes, len(wide.Fields), wide.FieldCount, len(said) < 20_000), "8192 10005 12 31 true")
	testkit.Must(t, c, "HSET", "book:00", "scan", strings.Repeat("x", 17<<20))
	page = v.query(object{"query": "tales"})
	has(t, page.Problem, "Only the keys")
	equal(t, "the keys", fmt.Sprintf("%d %s %d", len(page.Matches), page.Matches[1].Key.Data, page.Matches[1].FieldCount), "20 book:01 0")
}

func TestPageOfSearch(t *testing.T) {
	b := startBrowser(t)
	s := start(t, "--auth-password", "secret")
	c := s.admin(t)
	testkit.Must(t, c, strings.Fields("ACL SETUSER shop on >pw db=5,7 ~book:* ~order:* +@all -@admin +ft._list")...)
	testkit.Must(t, c, "SELECT", "7")
	fillIndexes(t, c)
	testkit.Must(t, c, "FT.CREATE", markup, "SCHEMA", "title", "TEXT")
	b.open(s.url + "/#indexes")
	b.logIn("shop", "pw")
	b.sees("#index-list", "db5 has no index")
	equal(t, "databases", b.value("[...document.getElementById('index-database').options].map(o => o.text)"), "db5,db7")
	b.value("(e => { e.value = 7; e.dispatchEvent(new Event('change')); })(document.getElementById('index-database'))")
	b.sees("#index-list tbody tr", markup+"\tNOPERM")
	b.click("#index-list button", "books")
	b.sees("#index-list", "1 failure")
	b.sees("#index-definition", "Keys book:* · 3 fields")
	b.sees("#query-count", "45 documents")
	b.sees(".of-documents", "[1, 0]")
	b.photograph("search")

	// The pages are those of the query that was submitted.
	b.fill("#query-text", "tales")
	b.press("Enter")
	b.sees("#query-count", "44 documents")
	b.fill("#query-text", "@year:[1")
	b.click("#query-results button", "Next")
	b.sees(".of-documents tbody tr", "book:20")
	b.click("#query-results button", "Next")
	b.sees(".of-documents tbody tr", "book:40")
	b.await("[...document.querySelectorAll('#query-results .pager button')].map(e => e.disabled)", "false,true")
	b.click("#query button", "Search")
	b.sees("#query-problem", "Syntax error")
	equal(t, "results beside an error", b.value("document.getElementById('query-results').children.length"), "0")

	// A key opens in the database of its index, whichever the Browser was showing.
	b.fill("#query-text", "odd")
	b.press("Enter")
	b.sees(".of-documents", "odd "+markup)
	b.resize(375, 740)
	b.fitsPhone("search")
	b.resize(1360, 900)
	b.turnTo("Browser")
	b.sees("#tree", "No keys match")
	b.turnTo("Search")
	b.click(".of-documents button", markup+`\xff`)
	b.sees("#key .title", "db7")
	b.sees("#key .rows", "odd "+markup)
	b.turnTo("Search")
	b.click("#index-failure button", "book:undated")
	b.sees("#key h2", "book:undated")
	b.turnTo("Search")
	b.click("#index-list button", "orders")
	b.sees(".of-documents", "9007199254740993")

	// A build is followed until it ends. The test changes the answer, since no build is certain to be seen.
	b.value("indexView.list.indexes.at(-1).progress = 0.259, drawIndexes(), window.building = document.getElementById('index-list').innerText")
	b.await("window.building", "building: 25%")
	b.value("look()")
	b.sees("#index-list tbody tr:last-child", "ready")

	b.turnTo("Command")
	b.run("SELECT 7\nFT.DROPINDEX orders DD")
	b.sees(lastOutput, "FT.DROPINDEX in db7 cannot be undone")
	testkit.Expect(t, c, "(integer) 1", "EXISTS", "order:1")
	b.run("SELECT 7\nFT.DROPINDEX orders DD")
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "order:1")
	b.turnTo("Search")
	b.await("document.getElementById('index').hidden", "true")
	b.await("window.hit + ' ' + document.images.length", "undefined 0")
	b.click("#logout", "Log out")
	b.await("/book|order:|Ada/.test(document.querySelector('main').textContent)", "false")
}
