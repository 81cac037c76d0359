package search_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// article returns a text of 60 words, of which few are frequent and many are rare, as in a language.
func article(r *rand.Rand) string {
	words, zipf := make([]string, 60), rand.NewZipf(r, 1.1, 2, 50_000)
	for i := range words {
		words[i] = "w" + strconv.FormatUint(zipf.Uint64()*7919, 36)
	}
	return strings.Join(words, " ")
}

func fillArticles(t *testing.T, c testkit.Client, from, n int) {
	r := rand.New(rand.NewPCG(1, uint64(from)))
	fill(t, c, n, func(i int) []string { return []string{"HSET", fmt.Sprintf("article:%07d", from+i), "body", article(r)} })
}

func TestMemoryIsCountedAndGivenBack(t *testing.T) {
	const documents = 4000
	c := serve(t, 2).Dial(t)
	fillArticles(t, c, 0, documents)
	bare := fact(t, c, "memory", "used_memory_dataset")
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	count(t, c, "ix", "*")
	bytes := fact(t, c, "search", "search_used_memory_indexes")
	if grown := fact(t, c, "memory", "used_memory_dataset") - bare; bytes < 200*documents || bytes > 800*documents || grown < bytes*9/10 {
		t.Errorf("the index takes %d bytes for each document, and the dataset has grown by %d", bytes/documents, grown/documents)
	}
	fill(t, c, documents, func(i int) []string { return []string{"DEL", fmt.Sprintf("article:%07d", i)} })
	testkit.Eventually(t, "the index to be empty", func() bool { return fact(t, c, "search", "search_used_memory_indexes") == 0 })
}

func TestIndexStaysWithinALimit(t *testing.T) {
	const limit = 2 << 20
	for name, settings := range map[string][]string{
		"max_memory": {"max_memory", strconv.Itoa(limit), "eviction_policy", "allkeys-lru"},
		"quota":      {"database_limits", fmt.Sprintf("db=0 maxmemory=%d", limit), "eviction_policy", "allkeys-lru"},
	} {
		t.Run(name, func(t *testing.T) {
			c := serve(t, 2, settings...).Dial(t)
			do(t, c, "FT.CREATE ix SCHEMA body TEXT")
			fillArticles(t, c, 0, 5000)
			testkit.Eventually(t, "the index to have the keys that eviction has left", func() bool { return count(t, c, "ix", "*") == int(do(t, c, "DBSIZE").Int) })
			if used := fact(t, c, "memory", "used_memory_dataset"); used > limit*11/10 || used < limit*6/10 {
				t.Errorf("%d bytes are used", used)
			}
		})
	}
}

func TestBuildWaitsForMemory(t *testing.T) {
	const documents = 3000
	c := serve(t, 2, "eviction_policy", "noeviction").Dial(t)
	fillArticles(t, c, 0, documents)
	limit := fact(t, c, "memory", "used_memory_dataset") + 300_000
	do(t, c, "CONFIG SET maxmemory "+strconv.Itoa(limit))
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	says(t, c, "FT.SEARCH ix *", "OOM the index lacks documents")
	says(t, c, "FT.INFO ix", "OOM the index lacks documents")
	if used := fact(t, c, "memory", "used_memory_dataset"); used > limit*12/10 || fact(t, c, "search", "search_number_of_active_indexes_indexing") != 1 {
		t.Errorf("%d bytes of %d are used, or the index counts as built", used, limit)
	}
	do(t, c, "CONFIG SET maxmemory 0")
	if found := count(t, c, "ix", "*"); found != documents {
		t.Errorf("%d documents were found", found)
	}
}

func TestDocumentThatIsWrittenDuringABuildFailsOnce(t *testing.T) {
	c := serve(t, 1).Dial(t)
	for _, line := range []string{"MULTI", "FT.CREATE ix SCHEMA n NUMERIC", "HSET wrong n x", "HSET mended n x", "EXEC", "HSET mended n 1"} {
		do(t, c, line)
	}
	if found := count(t, c, "ix", "*"); found != 1 {
		t.Errorf("%d documents were found", found)
	}
	info := do(t, c, "FT.INFO ix").Elems
	if failures := info[1+slices.IndexFunc(info, func(v resp.Value) bool { return v.Text() == "hash_indexing_failures" })].Int; failures != 2 {
		t.Errorf("%d failures were counted", failures)
	}
}

func TestDroppingWithDocumentsBuildsNothing(t *testing.T) {
	const documents = 3000
	for name, before := range map[string][]string{
		"not begun": {"MULTI", "FT.CREATE ix FILTER !exists(@skip) SCHEMA body TEXT n NUMERIC"},
		"starved":   {"FT.CREATE ix FILTER !exists(@skip) SCHEMA body TEXT n NUMERIC", "FT.SEARCH ix *"},
	} {
		c := serve(t, 2, "eviction_policy", "noeviction").Dial(t)
		fillArticles(t, c, 0, documents)
		for _, line := range []string{"HSET filtered skip 1", "HSET wrong n x", "SET string x"} {
			do(t, c, line)
		}
		do(t, c, fmt.Sprint("CONFIG SET maxmemory ", fact(t, c, "memory", "used_memory_dataset")+300_000))
		for _, line := range append(before, "FT.DROPINDEX ix DD", "EXEC") {
			testkit.Ask(t, c, strings.Fields(line)...)
		}
		if left := do(t, c, "DBSIZE").Int; left != 3 || do(t, c, "EXISTS filtered wrong string").Int != 3 {
			t.Errorf("%s: %d keys are left", name, left)
		}
	}
}

// The query would take hours. Another client is served while it runs, and a time-out or the end of its index ends it.
func TestLongWorkLeavesTheShardToOthers(t *testing.T) {
	s := serve(t, 1)
	c, other := s.Dial(t), s.Dial(t)
	fillArticles(t, c, 0, 3000)
	do(t, c, "MULTI") // so that the build cannot be over before the query begins
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	do(t, c, "FT.SEARCH ix * TIMEOUT 1")
	says(t, c, "EXEC", "LOADING the index is being built")
	count(t, c, "ix", "*")
	long := `FT.AGGREGATE ix * APPLY "split('` + strings.Repeat("x,", 100) + `')" AS a APPLY @a AS b APPLY @a AS c APPLY @a AS d GROUPBY 4 @a @b @c @d `
	says(t, c, long+"TIMEOUT 20", "Timeout limit was reached")
	words, _ := testkit.Split(long)
	do(t, c, "CONFIG SET search_timeout 20")
	do(t, c, "MULTI")
	do(t, c, long+"TIMEOUT 0")
	says(t, c, "EXEC", "Timeout limit was reached")
	do(t, c, "CONFIG SET search_timeout 0")
	uses := func() int64 {
		info := do(t, other, "FT.INFO ix").Elems
		return info[1+slices.IndexFunc(info, func(v resp.Value) bool { return v.Text() == "number_of_uses" })].Int
	}
	before := uses()
	if err := c.Send(words...); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the query to begin", func() bool { return uses() > before })
	for i := range 50 {
		do(t, other, "SET k "+strconv.Itoa(i))
	}
	do(t, other, "FT.DROPINDEX ix")
	if reply, err := c.Receive(testkit.Patience); err != nil || !strings.Contains(reply.String(), "No such index") {
		t.Errorf("the query has answered %v, %v", reply, err)
	}
}

// endless takes hours, and little memory, for the one document of an index.
var endless = `FT.AGGREGATE ix * APPLY "split('` + strings.Repeat("x,", 1000) + `')" AS a APPLY @a AS b APPLY @a AS c APPLY @a AS d GROUPBY 4 @a @b @c @d TIMEOUT 0`

func TestQueryOfATenantOrOfAClientThatIsGoneKeepsToTheSetting(t *testing.T) {
	s := serve(t, 2, "search_timeout", "50ms", "database_limits", "db=1 maxmemory=10mb")
	c, gone := s.Dial(t), s.Dial(t)
	for _, database := range []string{"1", "0"} {
		do(t, c, "SELECT "+database)
		do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
		do(t, c, "HSET k n 1")
	}
	words, _ := testkit.Split(endless)
	if err := gone.Send(words...); err != nil {
		t.Fatal(err)
	}
	gone.Close()
	testkit.Eventually(t, "the query to end with its client", func() bool { return fact(t, c, "clients", "connected_clients") == 1 })
	do(t, c, "SELECT 1")
	says(t, c, endless, "Timeout limit was reached")
}

func TestTenantLeavesMemoryForTheQueriesOfOthers(t *testing.T) {
	s := serve(t, 2, "max_memory", "128mb", "database_limits", "db=1 maxmemory=20mb")
	tenant, other := s.Dial(t), s.Dial(t)
	do(t, tenant, "SELECT 1")
	page := strings.Repeat("x", 100_000)
	for _, c := range []testkit.Client{tenant, other} {
		do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
		fill(t, c, 30, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "page", page} })
	}
	const query = "FT.AGGREGATE ix * LOAD 1 page WITHCURSOR COUNT 1"
	for range 10 {
		testkit.Ask(t, tenant, strings.Fields(query)...)
	}
	says(t, tenant, query, "OOM the query")
	do(t, other, query)
}

func TestQueryBeyondALimitIsRefused(t *testing.T) {
	c := serve(t, 2, "max_memory", "100mb").Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	do(t, c, "FT.CREATE tags SCHEMA tag TAG")
	do(t, c, "HSET long body "+strings.Repeat("x", 1<<20))
	f := func(want string, args ...string) {
		t.Helper()
		if got := testkit.Ask(t, c, args...); !strings.Contains(got, want) {
			t.Errorf("%.60q: %.200s, want %s", args, got, want)
		}
	}
	f("longer than", "FT.SEARCH", "ix", strings.Repeat(" ", 1<<20+1))
	f("nested", "FT.SEARCH", "ix", strings.Repeat("(", 100_000)+"x")
	f("nested", "FT.SEARCH", "ix", strings.Repeat("-", 100_000)+"x")
	f("conditions", "FT.SEARCH", "ix", strings.Repeat("x|", 5000)+"x")
	f("patterns", "FT.SEARCH", "ix", strings.Repeat("x* ", 300))
	f("parameters put", "FT.SEARCH", "ix", strings.Repeat("$p ", 100), "PARAMS", "2", "p", strings.Repeat("x", 1<<20), "DIALECT", "2")
	f("OOM the query", "FT.SEARCH", "tags", "@tag:{"+strings.Repeat("x|", 200_000)+"x}")
	f("LIMIT exceeds", "FT.SEARCH", "ix", "*", "LIMIT", "1", "1000000")
	f("nested", "FT.AGGREGATE", "ix", "*", "APPLY", strings.Repeat("(", 1000))
	returns := []string{"FT.SEARCH", "ix", "*", "RETURN", "90"}
	for i := range 30 {
		returns = append(returns, "body", "AS", strconv.Itoa(i))
	}
	f("OOM the query", returns...)
	f("OOM the query", "FT.SEARCH", "ix", "xx*", "HIGHLIGHT", "TAGS", strings.Repeat("<", 9<<20), strings.Repeat(">", 9<<20))
	if bytes := fact(t, c, "search", "search_used_memory_queries"); bytes != 0 {
		t.Errorf("queries still count with %d bytes", bytes)
	}
}

// Each query would take gigabytes or minutes for its one document.
func TestLongValueCountsEachTimeThatItIsNamed(t *testing.T) {
	c := serve(t, 1, "max_memory", "100mb").Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
	testkit.Must(t, c, "HSET", "k", "n", "1", "s", strings.Repeat("a", 2<<20), "digits", "0."+strings.Repeat("1", 2<<20))
	numbered := func(format string, n int) (all string) {
		for i := range n {
			all += fmt.Sprintf(format, i)
		}
		return all
	}
	const noMemory, noTime = "OOM the query", "Timeout limit was reached"
	for _, query := range []struct{ steps, want string }{
		{"APPLY format(@n" + strings.Repeat(",upper(@s)", 100) + ")", noMemory},
		{"FILTER " + strings.Repeat("upper(@s)==(", 50) + "1" + strings.Repeat(")", 50), noMemory},
		{numbered("APPLY upper(@s) AS a%d ", 100) + "FILTER 0", noMemory},
		{numbered("APPLY @s AS a%d ", 100) + "FILTER 0", noMemory},
		{"APPLY " + strings.Repeat("@digits+", 2000) + "1 FILTER 0 TIMEOUT 20", noTime},
		{"GROUPBY 0 " + numbered("REDUCE SUM 1 @digits AS a%d ", 2000) + "TIMEOUT 20", noTime},
		{"APPLY strlen(upper(@s))+strlen(upper(@s)) AS length GROUPBY 1 @length", "4194304"},
	} {
		says(t, c, "FT.AGGREGATE ix * LOAD 2 s digits "+query.steps, query.want)
	}
	if bytes := fact(t, c, "search", "search_used_memory_queries"); bytes != 0 {
		t.Errorf("queries still count with %d bytes", bytes)
	}
	for filter, want := range map[string]int{"strlen(upper(@s))>strlen(@digits)-9": 1, strings.Repeat("strlen(@s)+", 100) + "1": 0} {
		testkit.Must(t, c, "FT.CREATE", "filtered", "FILTER", filter, "SCHEMA", "n", "NUMERIC")
		if found := count(t, c, "filtered", "*"); found != want {
			t.Errorf("%.40s lets %d documents pass", filter, found)
		} else if found == 0 {
			says(t, c, "FT.INFO filtered", "longer than 32 MiB")
		}
		do(t, c, "FT.DROPINDEX filtered")
	}
}

func TestCursorIsItsOwnersAlone(t *testing.T) {
	s := serve(t, 3)
	c, other := s.Dial(t), s.Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
	fill(t, c, 25, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "n", strconv.Itoa(i)} })
	const open = "FT.AGGREGATE ix * SORTBY 1 @n MAX 100 WITHCURSOR COUNT 10"
	id := do(t, c, open).Elems[1].Text()
	do(t, c, "DEL 10")
	do(t, c, "ACL SETUSER other on nopass +@all ~*")
	do(t, other, "AUTH other any")
	says(t, other, "FT.CURSOR READ ix "+id, "Cursor not found")
	says(t, c, "FT.CURSOR READ ix "+id+" COUNT 1", `"10"`)
	if last := do(t, c, "FT.CURSOR READ ix "+id+" COUNT 100"); len(last.Elems[0].Elems) != 1+14 || last.Elems[1].Int != 0 {
		t.Errorf("the last page is %v", last)
	}
	says(t, c, "FT.CURSOR DEL ix "+id, "Cursor not found")
	do(t, c, open+" MAXIDLE 1")
	testkit.AwaitReply(t, c, "index_total\n    8) (integer) 0", "FT.INFO", "ix")
	for range 128 {
		id = do(t, c, open).Elems[1].Text()
	}
	says(t, c, open, "INDEX_CURSOR_LIMIT")
	do(t, c, "FT.DROPINDEX ix")
	says(t, c, "FT.CURSOR READ ix "+id, "Cursor not found")
}

func TestUserNeedsAllKeysOfAnIndex(t *testing.T) {
	s := serve(t, 2)
	admin, c := s.Dial(t), s.Dial(t)
	do(t, admin, "FT.CREATE ix PREFIX 2 a:1 a:2 SCHEMA tag TAG")
	do(t, admin, "FT.ALIASADD name ix")
	do(t, admin, "ACL SETUSER u on nopass +@all")
	do(t, c, "AUTH u any")
	for rules, isAllowed := range map[string]bool{
		"~*": true, "~a:*": true, "%R~a:1* %R~a:2*": true, "~?:*": true,
		"": false, "~a:1*": false, "~a:1 ~a:2": false, "%W~a:*": false, "~a:?": false, "~a:1*x ~a:2*": false, `'~a:[12*'`: false,
		"~a:1* (+@all ~a:2*)": false, "(+get ~*)": false,
	} {
		do(t, admin, "ACL SETUSER u resetkeys clearselectors "+rules)
		for _, line := range []string{"FT.SEARCH ix *", "FT.SEARCH name *", "FT.AGGREGATE ix *", "FT.PROFILE ix SEARCH QUERY *", "FT.INFO ix", "FT.TAGVALS ix tag", "FT.ALIASUPDATE name ix",
			`EVAL "return redis.call('ft.search','ix','*')" 0`} {
			words, _ := testkit.Split(line)
			if got := testkit.Ask(t, c, words...); strings.Contains(got, "NOPERM") == isAllowed {
				t.Errorf("%s with %s: %.100s", line, rules, got)
			}
		}
	}
	do(t, admin, "ACL SETUSER u resetkeys clearselectors %R~a:*")
	says(t, c, "FT.DROPINDEX ix DD", "NOPERM")
	says(t, c, "FT.CREATE all SCHEMA tag TAG", "NOPERM")
	do(t, admin, "ACL SETUSER u resetkeys ~* db=1")
	says(t, c, "FT.SEARCH ix *", "NOPERM")
	do(t, c, "SELECT 1")
	says(t, c, "FT.SEARCH ix *", "No such index")
}

// The test of the one document would take minutes.
func TestLongTestOfADocumentPauses(t *testing.T) {
	s := serve(t, 1)
	c, other := s.Dial(t), s.Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	testkit.Must(t, c, "HSET", "k", "body", strings.Repeat("fox cat ", 20_000)+"owl dog")
	if found := count(t, c, "ix", `"cat owl dog"`); found != 1 {
		t.Fatalf("%d documents were found", found)
	}
	for _, query := range []string{`'"` + strings.Repeat("fox cat ", 1500) + `dog"'`, `'(` + strings.Repeat("(fox|cat) ", 500) + `) dog' SLOP 0`} {
		says(t, c, "FT.SEARCH ix "+query+" TIMEOUT 20", "Timeout limit was reached")
	}
	if err := c.Send("FT.SEARCH", "ix", `"`+strings.Repeat("fox cat ", 100)+`owl dog"`, "RETURN", "1", "mark"); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		testkit.Must(t, other, "HSET", "k", "body", strings.Repeat("fox cat ", 100+i)+"owl dog", "mark", "new")
	}
	if reply, err := c.Receive(testkit.Patience); err != nil || len(reply.Elems) != 3 {
		t.Errorf("the document that has matched throughout: %v, %v", reply, err)
	}
}

func TestLongDocumentPassesAQuotaInOneIndexOnly(t *testing.T) {
	c := serve(t, 2, "database_limits", "db=0 maxmemory=1mb", "eviction_policy", "noeviction").Dial(t)
	var body strings.Builder
	for i := range 30_000 {
		fmt.Fprintf(&body, "%x ", i)
	}
	for i := range 20 {
		do(t, c, fmt.Sprint("FT.CREATE ix", i, " SCHEMA body TEXT"))
	}
	testkit.Must(t, c, "HSET", "k", "body", body.String())
	refused := 0
	for i := range 20 {
		if strings.Contains(testkit.Ask(t, c, "FT.SEARCH", fmt.Sprint("ix", i), "*", "NOCONTENT"), "OOM the index lacks") {
			refused++
		}
	}
	if used := fact(t, c, "memory", "used_memory_dataset"); refused != 19 || used > 4<<20 {
		t.Errorf("%d indexes lack the document, and %d bytes are used", refused, used)
	}
}

func TestWildcardGivesUpOnAWordThatAlmostFitsEverywhere(t *testing.T) {
	c := serve(t, 1).Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	testkit.Must(t, c, "HSET", "k", "body", strings.Repeat("a", 200_000)+"b")
	if found := count(t, c, "ix", "w'*a?aab*'"); found != 1 {
		t.Errorf("%d documents were found", found)
	}
	says(t, c, `FT.SEARCH ix "w'*`+strings.Repeat("a?", 500)+`c*'" DIALECT 2`, "the wildcard needs too many steps")
}

func TestGraphOfALineSurvivesDeletions(t *testing.T) {
	const points = 1000
	c := serve(t, 2).Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
	at := func(x int) string {
		return string(binary.LittleEndian.AppendUint64(nil, uint64(math.Float32bits(float32(x)))))
	}
	fill(t, c, points, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "v", at(i)} })
	count(t, c, "ix", "*")
	testkit.Eventually(t, "all links", func() bool { return fact(t, c, "search", "search_unlinked_vectors") == 0 })
	for i, x := range rand.New(rand.NewPCG(1, 2)).Perm(points)[:600] {
		do(t, c, "DEL "+strconv.Itoa(x))
		if i%20 > 0 {
			continue
		}
		reply := testkit.Must(t, c, "FT.SEARCH", "ix", "@v:[VECTOR_RANGE 1e9 $v]", "LIMIT", "0", "0", "PARAMS", "2", "v", at(x), "DIALECT", "2")
		if left := int64(points - i - 1); reply.Elems[0].Int < left*9/10 {
			t.Fatalf("%d of %d points are in reach", reply.Elems[0].Int, left)
		}
	}
}
