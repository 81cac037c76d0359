package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// These tests are about queries that go on, and stay cheap, while an index is fed, extended or read whole.

func TestWritersCannotOutrunAnIndex(t *testing.T) {
	const documents = 150
	body := strings.Repeat(article(rand.New(rand.NewPCG(1, 1)))+" ", 150) // 50 KB
	for name, commands := range map[string]func(key string) [][]string{
		"plain":       func(key string) [][]string { return [][]string{{"HSET", key, "body", body}} },
		"transaction": func(key string) [][]string { return [][]string{{"MULTI"}, {"HSET", key, "body", body}, {"EXEC"}} },
		"script": func(key string) [][]string {
			return [][]string{{"EVAL", "return redis.call('hset', ARGV[1], 'body', ARGV[2])", "0", key, body}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := serve(t, 2).Dial(t)
			for i := range 3 {
				do(t, c, fmt.Sprint("FT.CREATE ix", i, " SCHEMA body TEXT"))
			}
			var all [][]string
			for i := range documents {
				all = append(all, commands(strconv.Itoa(i))...)
			}
			fill(t, c, len(all), func(i int) []string { return all[i] })
			if backlog := fact(t, c, "search", "search_backlog"); backlog > 120 {
				t.Errorf("three indexes lack %d documents", backlog)
			}
			if found := count(t, c, "ix2", "*"); found != documents {
				t.Errorf("%d documents were found", found)
			}
		})
	}
}

func TestOtherTypesDoNotWaitForAnIndex(t *testing.T) {
	s := serve(t, 1)
	c, body := s.Dial(t), strings.Repeat(article(rand.New(rand.NewPCG(1, 1)))+" ", 150)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	all := [][]string{{"MULTI"}}
	for i := range 200 {
		all = append(all, []string{"HSET", strconv.Itoa(i), "body", body})
	}
	fill(t, c, len(all), func(i int) []string { return all[i] })
	delays := func(commands ...[]string) string {
		fill(t, c, len(commands), func(i int) []string { return commands[i] })
		var metrics strings.Builder
		s.Engine.WriteMetrics(&metrics)
		_, rest, _ := strings.Cut(metrics.String(), "\nhyperkv_search_delayed_writes_total ")
		return strings.Fields(rest)[0]
	}
	if n := delays([]string{"EXEC"}, []string{"SET", "s", "v"}, []string{"RPUSH", "l", "v"}, []string{"ZADD", "z", "1", "v"}); n != "0" {
		t.Errorf("%s writes of other types have waited", n)
	}
}

// One transaction stands in for a load, since neither can be paced.
func TestWriterDoesNotWaitForAllThatALoadHasLeft(t *testing.T) {
	const documents = 600
	s := serve(t, 1)
	c, body := s.Dial(t), strings.Repeat(article(rand.New(rand.NewPCG(1, 1)))+" ", 150)
	for i := range 10 {
		do(t, c, fmt.Sprint("FT.CREATE ix", i, " SCHEMA body TEXT"))
	}
	testkit.Must(t, c, "EVAL", "for i = 1, ARGV[1] do redis.call('hset', i, 'body', ARGV[2]) end", "0", strconv.Itoa(documents), body)
	s.Engine.EndLoading()
	do(t, c, "HSET late body word")
	if backlog := fact(t, c, "search", "search_backlog"); backlog < documents {
		t.Errorf("the write has waited until %d documents were left", backlog)
	}
}

func TestAcceptedDocumentsAreIndexedAboveAQuota(t *testing.T) {
	const quota, batch = 4 << 20, 1500
	dir, r := t.TempDir(), rand.New(rand.NewPCG(1, 1))
	open := func(shards string) *embedded.KV {
		settings := map[string]string{"data_dir": dir, "worker_threads": shards, "search_timeout": "0", "eviction_policy": "noeviction",
			"database_limits": fmt.Sprint("db=0 maxmemory=", quota)}
		kv, err := embedded.OpenContext(t.Context(), embedded.Options{Settings: settings})
		if err != nil {
			t.Fatal(err)
		}
		return kv
	}
	kv, documents := open("2"), 0
	do(t, kv, "FT.CREATE ix SCHEMA body TEXT")
	for fact(t, kv, "memory", "used_memory_dataset") < quota {
		script := []string{"EVAL", "for i = 2, #ARGV do redis.call('hset', ARGV[1] + i, 'body', ARGV[i]) end", "0", strconv.Itoa(documents)}
		for range batch {
			script = append(script, article(r))
		}
		testkit.Must(t, kv, script...)
		documents += batch
		says(t, kv, "FT.SEARCH ix * LIMIT 0 0", strconv.Itoa(documents))
	}
	if used := fact(t, kv, "memory", "used_memory_dataset"); used < quota*9/8 {
		t.Fatalf("the last script has ended at %d bytes, which is too near the quota for this test", used)
	}
	if err := kv.Close(); err != nil {
		t.Fatal(err)
	}

	kv = open("8")
	defer kv.Close()
	says(t, kv, "FT.SEARCH ix * LIMIT 0 0", strconv.Itoa(documents))
	do(t, kv, fmt.Sprintf("CONFIG SET database_limits 'db=0 maxmemory=%d'", fact(t, kv, "memory", "used_memory_dataset")*11/10))
	do(t, kv, "FT.CREATE new SCHEMA body TEXT")
	if _, err := kv.Do("FT.SEARCH", "new", "*"); err == nil || !strings.HasPrefix(err.Error(), "OOM the index lacks documents") {
		t.Errorf("a new index has passed the quota: %v", err)
	}
}

// The memory limit stops the walk that FT.ALTER begins, so a query that needs the walk fails.
func TestAddedFieldLeavesTheOldOnesInService(t *testing.T) {
	const documents = 2000
	c := serve(t, 2, "eviction_policy", "noeviction").Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT SORTABLE v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
	fill(t, c, documents, func(i int) []string {
		return []string{"HSET", strconv.Itoa(i), "body", fmt.Sprint("old word", i), "v", string([]byte{byte(i % 100), byte(i / 100)}), "n", strconv.Itoa(i), "note", "fresh"}
	})
	count(t, c, "ix", "*")
	testkit.Eventually(t, "all links", func() bool { return fact(t, c, "search", "search_unlinked_vectors") == 0 })
	says(t, c, "FT.SEARCH ix @n:[1 1] DIALECT 2", "Unknown")
	for _, line := range []string{"MULTI", "FT.ALTER ix SCHEMA ADD n NUMERIC", "FT.ALTER ix SCHEMA ADD note TEXT SORTABLE", "CONFIG SET maxmemory 1", "EXEC"} {
		do(t, c, line)
	}
	if found := count(t, c, "ix", "@body:old"); found != documents || fact(t, c, "search", "search_unlinked_vectors") != 0 {
		t.Errorf("%d documents were found, or the graph is linked again", found)
	}
	says(t, c, `FT.SEARCH ix "*=>[KNN 1 @v $v]" PARAMS 2 v "\x07\x01" NOCONTENT DIALECT 2`, `"107"`)
	says(t, c, "FT.SEARCH ix * SORTBY body DESC LIMIT 0 1 NOCONTENT", `"999"`)
	for _, needsNew := range []string{"FT.SEARCH ix '@n:[1 1]'", "FT.SEARCH ix fresh", "FT.SEARCH ix * SORTBY n", "FT.AGGREGATE ix * GROUPBY 1 @note"} {
		says(t, c, needsNew, "OOM the index lacks documents")
	}
	do(t, c, "CONFIG SET maxmemory 0")
	if found := count(t, c, "ix", "fresh old @n:[1000 +inf]"); found != documents-1000 {
		t.Errorf("%d documents were found by the new fields", found)
	}
	do(t, c, "FT.DROPINDEX ix")
	testkit.Eventually(t, "the index to be gone", func() bool { return fact(t, c, "search", "search_used_memory_indexes") == 0 })
}

// The query for all documents uses the order of the field, and the range does not.
func TestPageIsRightWithoutAllDocuments(t *testing.T) {
	const documents = 3000
	c := serve(t, 3).Dial(t)
	do(t, c, "FT.CREATE ix ON JSON SCHEMA $.n[*] AS n NUMERIC $.id AS id NUMERIC")
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	fill(t, c, documents, func(i int) []string {
		numbers := []string{"", strconv.Itoa(r.IntN(500)), fmt.Sprint(r.IntN(500), ",", -1-r.IntN(9), ",", 600+r.IntN(9))}[min(r.IntN(20), 1+i%40/39)]
		return []string{"JSON.SET", strconv.Itoa(i), "$", fmt.Sprintf(`{"id":%d,"n":[%s]}`, i, numbers)}
	})
	for _, page := range []string{"n LIMIT 0 10", "n DESC LIMIT 5 200", "id DESC LIMIT 0 1", "n LIMIT 2900 100"} {
		got, want := do(t, c, "FT.SEARCH ix * NOCONTENT SORTBY "+page), do(t, c, "FT.SEARCH ix '@id:[0 +inf]' NOCONTENT SORTBY "+page)
		if got.String() != want.String() || got.Elems[0].Int != documents {
			t.Errorf("%s:\n%.300s\nwant\n%.300s", page, got, want)
		}
	}
	for query, total := range map[string]int64{"*": documents, "'@id:[100 +inf]'": documents - 100} {
		if reply := do(t, c, "FT.AGGREGATE ix "+query+" LOAD * APPLY 1 AS one LIMIT 30 10"); reply.Elems[0].Int != total || len(reply.Elems) != 11 {
			t.Errorf("%s: %.100s", query, reply)
		}
	}
}

func TestCursorReadsMoreThanQueriesMayHold(t *testing.T) {
	const documents = 400 // 24 MB
	c := serve(t, 3, "max_memory", "100mb").Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
	fill(t, c, documents, func(i int) []string {
		return []string{"HSET", strconv.Itoa(i), "n", strconv.Itoa(i), "page", strings.Repeat("x", 60_000)}
	})
	says(t, c, "FT.AGGREGATE ix * LOAD *", "OOM the query")
	do(t, c, "FT.ALTER ix SCHEMA ADD v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2")
	says(t, c, "FT.HYBRID ix SEARCH * VSIM @v x COMBINE RRF 2 WINDOW 100000 LOAD *", "OOM the query")
	for _, plan := range []struct {
		steps               string
		total, least, count int
	}{
		{"", documents, 0, documents}, {"FILTER @n>=10", documents - 10, 10, documents - 10}, {"LIMIT 0 100000", documents, 0, documents},
		{"SORTBY 2 @n DESC LIMIT 90 300 APPLY @n+1000 AS n", documents, 1010, 300},
	} {
		var numbers []int
		for reply := do(t, c, "FT.AGGREGATE ix * LOAD 2 n page "+plan.steps+" WITHCURSOR COUNT 7"); ; reply = do(t, c, "FT.CURSOR READ ix "+reply.Elems[1].Text()) {
			if total := reply.Elems[0].Elems[0].Int; int(total) != plan.total {
				t.Fatalf("%s: the total is %d", plan.steps, total)
			}
			if numbers = append(numbers, firstNumbers(reply.Elems[0].Elems[1:])...); reply.Elems[1].Int == 0 {
				break
			}
		}
		if slices.Reverse(numbers); !strings.HasPrefix(plan.steps, "SORTBY") {
			slices.Sort(numbers)
		}
		if len(numbers) != plan.count || numbers[0] != plan.least || numbers[plan.count-1] != plan.least+plan.count-1 ||
			!slices.IsSorted(numbers) || len(slices.Compact(numbers)) != plan.count {
			t.Errorf("%s: %v", plan.steps, numbers)
		}
	}
	if bytes := fact(t, c, "search", "search_used_memory_queries"); bytes != 0 {
		t.Errorf("cursors still count with %d bytes", bytes)
	}
}

func TestCursorByScoreOutlastsWritesAndNewFields(t *testing.T) {
	const documents = 400
	c := serve(t, 3, "max_memory", "100mb").Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT")
	fill(t, c, documents, func(i int) []string {
		return []string{"HSET", strconv.Itoa(i), "n", strconv.Itoa(i), "body", "word" + strings.Repeat(" other", i%7), "page", strings.Repeat("x", 60_000)}
	})
	var numbers []int
	for reply := do(t, c, "FT.AGGREGATE ix word ADDSCORES LOAD 2 n page SORTBY 2 @__score DESC LIMIT 0 1000 WITHCURSOR COUNT 20"); ; {
		for _, row := range reply.Elems[0].Elems[1:] {
			at := slices.IndexFunc(row.Elems, func(name resp.Value) bool { return name.Text() == "n" })
			n, _ := strconv.Atoi(row.Elems[at+1].Text())
			numbers = append(numbers, n)
		}
		if reply.Elems[1].Int == 0 || len(numbers) > documents {
			break
		}
		do(t, c, fmt.Sprint("HSET new", len(numbers), " body unrelated"))
		do(t, c, fmt.Sprint("FT.ALTER ix SCHEMA ADD f", len(numbers), " TEXT"))
		reply = do(t, c, "FT.CURSOR READ ix "+reply.Elems[1].Text())
	}
	if slices.Sort(numbers); len(numbers) != documents || len(slices.Compact(numbers)) != documents {
		t.Errorf("the rows are %v", numbers)
	}
}

func TestForgottenCursorsStopNoSearch(t *testing.T) {
	c := serve(t, 2, "max_memory", "100mb").Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
	fill(t, c, 400, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "page", strings.Repeat("x", 60_000)} })
	for i := range 20 {
		if reply := testkit.Ask(t, c, "FT.AGGREGATE", "ix", "*", "LOAD", "*", "WITHCURSOR", "COUNT", "1"); i < 8 && strings.Contains(reply, "OOM") {
			t.Errorf("cursor %d is refused", i)
		}
	}
	do(t, c, "FT.SEARCH ix *")
}

func TestPipelineOfQueriesIsAnsweredInOrder(t *testing.T) {
	const queries = 500 // which take the loop many times as long as one client may have it
	c := serve(t, 2).Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA n NUMERIC")
	fill(t, c, queries, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "n", strconv.Itoa(i)} })
	for i := range queries {
		if err := c.Send("FT.SEARCH", "ix", fmt.Sprintf("@n:[0 %d]", i), "LIMIT", "0", "0"); err != nil {
			t.Fatal(err)
		}
	}
	for i := range queries {
		if reply, err := c.Receive(testkit.Patience); err != nil || int(reply.Elems[0].Int) != i+1 {
			t.Fatalf("query %d: %v, %v", i, reply, err)
		}
	}
}

func firstNumbers(rows []resp.Value) (numbers []int) {
	for _, row := range rows {
		n, _ := strconv.Atoi(row.Elems[1].Text())
		numbers = append(numbers, n)
	}
	return numbers
}
