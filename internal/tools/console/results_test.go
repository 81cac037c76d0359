package console_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/watch"
)

// fillArticles makes the index articles, of 30 hashes with 400 words each, and the user reader. The word "foxes" is far down in each.
func fillArticles(t *testing.T, c *testkit.Conn) {
	testkit.Must(t, c, strings.Fields("ACL SETUSER reader on >pw ~* +@read +ft._list")...)
	testkit.Must(t, c, strings.Fields("FT.CREATE articles PREFIX 1 article: SCHEMA title TEXT SORTABLE body TEXT topic TAG SORTABLE year NUMERIC "+
		"embedding VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")...)
	prose := strings.Repeat("The river rose in spring, and the café closed early. ", 20)
	testkit.Load(t, c, 30, func(i int) []string {
		return []string{"HSET", fmt.Sprintf("article:%02d", i), "title", fmt.Sprint("Notes from the Valley, part ", i), "topic", []string{"Nature", "Travel", "Food"}[i%3],
			"body", prose + "Then <b>two</b> foxes met " + markup + " " + prose, "year", fmt.Sprint(1990 + i), "embedding", []string{east, north}[i%2], "author", "Ada"}
	})
}

// excerptsOf writes the marks as «».
func excerptsOf(m browse.Match) (all []string) {
	for _, e := range m.Indexed {
		text, shown := "", 0
		for _, mark := range e.Marks {
			text, shown = text+fmt.Sprintf("%s«%s»", e.Data[shown:mark[0]], e.Data[mark[0]:mark[1]]), mark[1]
		}
		all = append(all, text+string(e.Data[shown:]))
	}
	return all
}

func textOf(table *browse.Table) (text string) {
	for _, column := range table.Columns {
		text += string(column.Data) + " "
	}
	for _, row := range table.Rows {
		text += "|"
		for _, cell := range row {
			if cell == nil {
				text += "- "
			} else {
				text += string(cell.Data) + " "
			}
		}
	}
	return text
}

func TestResultsForReader(t *testing.T) {
	t.Parallel()
	f := func(t *testing.T, c *testkit.Conn, v *visitor) {
		fillArticles(t, c)
		testkit.Eventually(t, "the reader's login", func() bool { return strings.HasPrefix(v.login("reader", "pw"), "200 ") })
		index := []byte("articles")
		page := v.query(object{"index": index, "query": "fox valley", "sortBy": []byte("year"), "page": 1})
		equal(t, "the page", fmt.Sprint(page.Problem, len(page.Matches)), "10")
		for i, m := range page.Matches {
			has(t, strings.Join(excerptsOf(m), "|"), fmt.Sprintf("Notes from the «Valley», part %d|", 20+i), "|early. Then <b>two</b> «foxes» met "+markup)
		}
		has(t, strings.Join(excerptsOf(page.Matches[0]), "|"), "|Food|2010|[1, 0]")

		vector := ask[string](v, "vector", object{"index": index, "key": []byte("article:07"), "field": []byte("embedding")})
		page = v.query(object{"index": index, "query": "(fox)=>[KNN 3 @embedding $v]", "parameters": "v " + vector})
		has(t, strings.Join(excerptsOf(page.Matches[2]), "|"), "«foxes»", "|[0, 1]")
		has(t, v.post("vector", object{"index": index, "key": []byte("gone"), "field": []byte("embedding")}, nil), "no longer has")

		table := ask[browse.Table](v, "rows", ofBooks(object{"index": index, "query": "@year:[1990 1993]", "steps": "GROUPBY 1 @topic\n  REDUCE COUNT 0 AS n REDUCE MAX 1 @year AS last SORTBY 2 @last DESC"}))
		equal(t, "the table", textOf(&table), "topic n last |nature 2 1993 |food 1 1992 |travel 1 1991 ")
		table = ask[browse.Table](v, "rows", ofBooks(object{"index": index, "query": "@year:[1990 1990]", "steps": "LOAD 1 @embedding"}))
		equal(t, "a vector in a table", textOf(&table), "embedding |[1, 0] ")

		large := `["` + strings.Repeat("x", 600<<10) + `",18446744073709551615]`
		testkit.Must(t, c, "JSON.SET", "large", "$", large)
		equal(t, "a large document", string(ask[[]byte](v, "download", object{"key": []byte("large"), "type": "ReJSON-RL", "bytes": v.key("large", "").Length})), large)
		has(t, v.edit("large", "ReJSON-RL replace", "", "1", ""), "403 ")
	}
	t.Run("single server", func(t *testing.T) {
		s, c, _ := loggedIn(t, "--worker-threads", "3")
		f(t, c, s.visit(t))
	})
	t.Run("cluster", func(t *testing.T) {
		cluster := testkit.StartCluster(t, 3, "--auth-password", "secret", "--cluster-election-timeout", "2s")
		f(t, cluster.Dial(t, 0), server{url: fmt.Sprintf("http://%s:%d", cluster.Host(1), testkit.NodePort+1)}.visit(t))
	})
}

func TestExcerpts(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	testkit.Must(t, c, strings.Fields("FT.CREATE j ON JSON PREFIX 1 j SCHEMA $.a.text AS text TEXT $.a.id AS id NUMERIC SORTABLE $.v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")...)
	testkit.Must(t, c, "JSON.SET", "j1", "$", `{"a":{"text":"a \"red\"\nfox","id":9007199254740993},"v":[0.1,2]}`)
	page := v.query(object{"index": []byte("j"), "query": `(fox)=>[KNN 1 @\$\.v [0.1, 2] AS d]`, "onJSON": true})
	equal(t, "a JSON document", strings.Join(excerptsOf(page.Matches[0]), "|"), "a \"red\"\n«fox»|9007199254740993|[0.1, 2]")
	has(t, fieldsOf(page.Matches[0]), "d=0 ")

	testkit.Must(t, c, strings.Fields("FT.CREATE plain PREFIX 1 p NOHL SCHEMA text TEXT")...)
	testkit.Must(t, c, strings.Fields("FT.CREATE marked PREFIX 1 p SCHEMA text TEXT")...)
	testkit.Must(t, c, "HSET", "p1", "text", "red "+strings.Repeat("é", 200)+" red fox "+strings.Repeat("é", 200))
	page = v.query(object{"index": []byte("plain"), "query": "red fox"})
	equal(t, "without highlights", fmt.Sprint(page.Problem, page.Matches[0].Indexed[0].Marks), "[]")
	page = v.query(object{"index": []byte("marked"), "query": "red fox"})
	equal(t, "the best passage", excerptsOf(page.Matches[0])[0], "«red» «fox» "+strings.Repeat("é", 124))
}

func TestTypedVectors(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	for kind, blob := range map[string]string{"FLOAT32": " \"\x80?\\\n\x80\xbf", "FLOAT64": "\x9a\x99\x99\x99\x99\x99\xb9?\x00\x00\x00\x00\x00\x00\xf0?",
		"FLOAT16": "\x66\x2e\x00\xbc", "BFLOAT16": "\xcd\x3d\x80\xbf", "INT8": "\x80 ", "UINT8": "[\xff"} {
		testkit.Must(t, c, "FT.CREATE", kind, "PREFIX", "1", kind, "SCHEMA", "v", "VECTOR", "FLAT", "6", "TYPE", kind, "DIM", "2", "DISTANCE_METRIC", "L2")
		testkit.Must(t, c, "HSET", kind, "v", blob)
		numbers := ask[string](v, "vector", object{"index": []byte(kind), "key": []byte(kind), "field": []byte("v")})
		quoted := v.run("HGET " + kind + " v")
		inBrowser := strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
		for _, typed := range []string{numbers, `"` + numbers + `"`, strings.ReplaceAll(numbers, " ", "\n  "), quoted, inBrowser} {
			page := v.query(object{"index": []byte(kind), "query": "@v:[VECTOR_RANGE $r $v]", "parameters": "v " + typed + " r 0"})
			equal(t, kind+" "+typed, page.Total, 1)
		}
	}
	for typed, why := range map[string]string{"v [1]": "needs 2 numbers, and has 1", "v [1, …": "cut short", "v [1, 200]": "200 is no number", "v [1, x]": "x is no number",
		"v [1, nan]": "nan is no number", "v abc": "or 2 bytes", "v \\": "or 2 bytes", "v": "has no value"} {
		has(t, v.post("query", ofBooks(object{"index": []byte("INT8"), "query": "*=>[KNN 1 @v $v]", "parameters": typed}), nil), "400 ", why)
	}
}

func TestAggregateTable(t *testing.T) {
	t.Parallel()
	_, c, v := loggedIn(t)
	testkit.Must(t, c, strings.Fields("FT.CREATE books SCHEMA n NUMERIC tag TAG")...)
	testkit.Load(t, c, 1200, func(i int) []string { return []string{"HSET", fmt.Sprint(i), "n", fmt.Sprint(i)} })
	testkit.Must(t, c, "HSET", "1", "tag", "a,b")
	rows := func(steps string) *browse.Table {
		return new(ask[browse.Table](v, "rows", ofBooks(object{"steps": steps})))
	}
	for steps, want := range map[string]string{"": "1000 true", "SORTBY 1 @n": "1000 true", "SORTBY 1 @n MAX 3": "3 false", "LOAD * LIMIT 5 1100": "1000 true", "LOAD * limit 0 7": "7 false"} {
		table := rows(steps)
		equal(t, steps, fmt.Sprint(len(table.Rows), table.MoreRows), want)
	}
	equal(t, "lists and gaps", textOf(rows(`LOAD 2 @tag @n APPLY "split(@tag)" AS tags SORTBY 1 @n MAX 2`)), "n tags tag |0 - |1 [a, b] a,b ")
	has(t, v.post("rows", ofBooks(object{"steps": "LOAD * WITHCURSOR"}), nil), "400 ", "WITHCURSOR")
	has(t, v.post("rows", ofBooks(object{"steps": `APPLY "`}), nil), "400 ", "quotes")

	type answer struct {
		watch.Answer
		Table *browse.Table
	}
	equal(t, "on the command line", textOf(ask[answer](v, "run", object{"line": "ft.aggregate books * GROUPBY 0 REDUCE COUNT 0 AS n"}).Table), "n |1200 ")
	equal(t, "with a cursor", ask[answer](v, "run", object{"line": "FT.AGGREGATE books * LOAD * WITHCURSOR"}).Table, nil)
}

func TestPageOfResults(t *testing.T) {
	b := startBrowser(t)
	s := start(t, "--auth-password", "secret")
	c := s.admin(t)
	fillArticles(t, c)
	testkit.Must(t, c, strings.Fields("FT.CREATE notes ON JSON PREFIX 1 note: SCHEMA $.text AS text TEXT $.by.city AS city TAG $.tags[*] AS tags TAG "+
		"$.v VECTOR FLAT 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2")...)
	testkit.Must(t, c, "JSON.SET", "note:1", "$", `{"id":9007199254740993,"text":"A fox","by":{"city":"Oslo"},"tags":["a","b"],"v":[0.1,0.2,0.3,0.4]}`)
	b.open(s.url + "/#indexes")
	b.logIn("reader", "pw")
	b.click("#index-list button", "articles")
	b.sees("#query-count", "30 documents")
	b.fill("#query-text", "fox")
	b.press("Enter")
	b.sees(".results mark", "foxes")
	const columns = "[...document.querySelectorAll('#query-results th')].map(e => e.textContent)"
	b.await(columns, "Key,title,body,topic,year,embedding,author")
	b.sees(".results tbody tr", "<b>two</b> foxes met "+markup)
	// A mark counts if it is in the window, and in the lines that its cell shows.
	const visibleMarks = `[...document.querySelectorAll('.results mark')].filter(e => e.getBoundingClientRect().bottom <=
		Math.min(innerHeight, e.closest('div').getBoundingClientRect().bottom + 1)).length`
	b.await(visibleMarks+" >= 8", "true")
	b.photograph("articles")
	b.resize(375, 740)
	b.press("Enter")
	b.await(visibleMarks+" >= 3", "true")
	b.fitsPhone("articles")
	b.resize(1360, 900)

	b.click(".results tr:nth-child(2) button", "Find similar")
	b.await(columns, "Key,distance,title")
	b.await("document.getElementById('query-parameters').value", "vector [0, 1]")
	b.sees(".results tbody tr", "article:01")
	b.photograph("similar")
	b.paste("#query-parameters", "vector [\n  1,\n  0\n]")
	b.press("Enter")
	b.sees(".results tbody tr", "article:00")

	b.value("(e => { e.value = 'aggregate'; e.dispatchEvent(new Event('change')); })(document.getElementById('query-kind'))")
	b.fill("#query-text", "fox")
	b.paste("#query-steps", "GROUPBY 1 @topic\n  REDUCE COUNT 0 AS '"+markup+"'")
	b.press("Enter")
	b.sees("#query-count", "3 rows")
	b.await(columns, "topic,"+markup)
	b.photographBoth("aggregate")

	b.click("#index-list button", "notes")
	b.await(columns, "Key,text,city,tags,$.v,id,by")
	b.sees(".results tbody", "9007199254740993")
	b.click(".results button", "Find similar")
	b.await(columns, "Key,distance,text")
	b.photograph("json-results")

	b.turnTo("Command")
	b.run("FT.AGGREGATE articles *\n    GROUPBY 1 @topic\n    REDUCE MIN 1 @year AS first")
	b.sees("#output .results", "1991")
	b.photographBoth("command-table")
	b.await("window.hit + ' ' + document.images.length + ' ' + document.querySelectorAll('.results b').length", "undefined 0 0")
	b.click("#logout", "Log out")
	b.await("/article|1991|Oslo/.test(document.querySelector('main').textContent)", "false")
}
