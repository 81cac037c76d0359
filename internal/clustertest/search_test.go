package clustertest_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/topology"
	"hyperkv/persist/backend"
	_ "hyperkv/persist/backend/lmdb"
)

const (
	books       = 400
	createBooks = "FT.CREATE books PREFIX 1 book: SCHEMA title TEXT genre TAG SORTABLE year NUMERIC " +
		"flat VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 flat AS graph VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"
)

func vectorOf(x, y float32) string {
	return string(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, math.Float32bits(x)), math.Float32bits(y)))
}

func setBook(i int) []string {
	random, words := rand.New(rand.NewPCG(uint64(i), 1)), strings.Fields("whale whales sea ship storm island captain harbor")
	title := fmt.Sprint("volume", i)
	for range 1 + random.IntN(9) {
		title += " " + words[random.IntN(1+random.IntN(len(words)))]
	}
	return []string{"HSET", fmt.Sprint("book:", i), "title", title, "genre", fmt.Sprint("genre", random.IntN(5)), "year", fmt.Sprint(1800 + random.IntN(200)),
		"flat", vectorOf(random.Float32(), random.Float32()), "text", strings.Repeat("\xff", 2000)}
}

// In a query, the bar divides the command, the index and the query's text from the other arguments.
func queryOf(line string) []string {
	head, rest, _ := strings.Cut(line, " | ")
	args := append(strings.SplitN(head, " ", 3), strings.Fields(rest)...)
	if strings.Contains(head, "$v") {
		args = append(args, "PARAMS", "2", "v", vectorOf(0.3, 0.6), "DIALECT", "2")
	}
	return args
}

var (
	// The results of unscoredQueries do not change while slots are copied.
	unscoredQueries = []string{
		"FT.SEARCH books * | LIMIT 0 0",
		"FT.SEARCH books @genre:{genre1|genre3} -storm | SORTBY year DESC WITHSORTKEYS RETURN 1 title LIMIT 3 7",
		"FT.SEARCH books * | SORTBY title RETURN 1 year LIMIT 390 20",
		"FT.SEARCH books *=>[KNN 7 @flat $v AS d] | RETURN 1 d",
		"FT.AGGREGATE books * | GROUPBY 1 @genre REDUCE COUNT 0 REDUCE SUM 1 @year",
	}
	allQueries = append([]string{
		"FT.SEARCH books whale|harbor | WITHSCORES NOCONTENT",
		"FT.SEARCH books sea cap* | WITHSCORES SCORER TFIDF HIGHLIGHT RETURN 1 title",
		"FT.SEARCH books whale | WITHSCORES RETURN 1 year LIMIT 200 5",
		"FT.SEARCH books * | LIMIT 0 400", // too long for an inline answer
		"FT.SEARCH books * | LIMIT 500 5",
		"FT.SEARCH books * | INKEYS 3 book:1 book:2 nothing NOCONTENT",
		"FT.SEARCH books *=>[KNN 5 @graph $v EF_RUNTIME 400] | NOCONTENT",
		"FT.SEARCH books *=>[KNN 9 @flat $v] | LIMIT 0 0",
		"FT.SEARCH books (sea @year:[1850 1950])=>[KNN 20 @flat $v AS d] | SORTBY year WITHSCORES RETURN 2 d year",
		"FT.SEARCH books *=>[KNN 300 @flat $v AS d] | SORTBY year RETURN 2 d year LIMIT 2 4",
		"FT.SEARCH books @flat:[VECTOR_RANGE 0.01 $v]=>{$YIELD_DISTANCE_AS:d} | SORTBY d RETURN 1 d",
		"FT.SEARCH books @nothing:( | LIMIT 0 1",
		"FT.SEARCH nothing * | LIMIT 0 1",
		"FT.AGGREGATE books whale | ADDSCORES LOAD 1 @__key SORTBY 2 @__score DESC LIMIT 2 5",
		"FT.AGGREGATE books * | FILTER @year>1900 LIMIT 0 0",
		"FT.AGGREGATE books @year:[1800 1801] | LOAD * SORTBY 1 @year",
		"FT.AGGREGATE books * | APPLY floor(@year/50) AS era GROUPBY 2 @era @genre REDUCE AVG 1 @year REDUCE MIN 1 @year REDUCE MAX 1 @year " +
			"REDUCE QUANTILE 2 @year 0.3 REDUCE COUNT_DISTINCT 1 @year REDUCE TOLIST 1 @year REDUCE FIRST_VALUE 4 @__key BY @title DESC",
		"FT.AGGREGATE books * | GROUPBY 1 @genre REDUCE STDDEV 1 @year AS s APPLY floor(@s*1000) AS s GROUPBY 0 REDUCE SUM 1 @s",
		"FT.AGGREGATE books * | GROUPBY 0 REDUCE FIRST_VALUE 4 @year BY @__key DESC",
		"FT.AGGREGATE books * | APPLY case(@year==1800,1,null) AS n GROUPBY 1 @genre REDUCE SUM 1 @n",
		"FT.AGGREGATE books * | APPLY 7 AS n GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @n 6",
		"FT.AGGREGATE books *=>[KNN 12 @flat $v AS d] | LOAD 1 @year",
		"FT.AGGREGATE books *=>[KNN 30 @flat $v] | GROUPBY 1 @genre REDUCE COUNT 0",
		"FT.TAGVALS books genre",
		"FT.EXPLAIN books whale",
	}, unscoredQueries...)
)

// A judged is the replies of a single server, in RESP3.
type judged map[string]string

// fillBooks gives a cluster some books before their index and some after, and returns what a single server then answers.
func fillBooks(t testing.TB, conn *testkit.Conn) judged {
	single, err := embedded.Open(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer single.Close()
	testkit.Load(t, conn, books/2, setBook)
	testkit.Must(t, conn, strings.Fields(createBooks)...)
	testkit.Load(t, conn, books/2, func(i int) []string { return setBook(books/2 + i) })
	testkit.Must(t, single, strings.Fields(createBooks)...)
	for i := range books {
		testkit.Must(t, single, setBook(i)...)
	}
	j := judged{}
	for _, line := range allQueries {
		v, _ := single.Do(queryOf(line)...) // an error is in the value
		if j[line] = v.String(); (v.Err() != nil) != strings.Contains(line, "nothing:") && !strings.Contains(line, "nothing *") {
			t.Fatalf("%s: %v", line, v)
		}
	}
	return j
}

func (j judged) compare(t testing.TB, conn *testkit.Conn, queries []string) {
	t.Helper()
	testkit.Must(t, conn, "HELLO", "3")
	for _, line := range queries {
		if v, err := conn.Do(queryOf(line)...); v.String() != j[line] {
			t.Errorf("%s: %v\n%.1500s\nwant\n%.1500s", line, err, v.String(), j[line])
		}
	}
}

// repeat compares on another goroutine until stop is called. While a cluster changes, a query may also be told to try again.
func (j judged) repeat(t testing.TB, conn *testkit.Conn) (stop func()) {
	testkit.Must(t, conn, "HELLO", "3")
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for !stopped.Load() {
			for _, line := range unscoredQueries {
				v, err := conn.Do(queryOf(line)...)
				if got := v.String(); got != j[line] && !strings.Contains(got, "TRYAGAIN") && !strings.Contains(got, "CLUSTERDOWN") {
					t.Errorf("%s: %v\n%.1500s\nwant\n%.1500s", line, err, got, j[line])
					return
				}
			}
		}
	})
	return func() { stopped.Store(true); running.Wait() }
}

func TestSearchAnswersAsOnASingleServer(t *testing.T) {
	for _, flags := range []string{"", "--cluster-allow-cross-slot yes"} {
		t.Run(flags, func(t *testing.T) {
			tell(t, flags, func(s story) {
				j := fillBooks(s, s.Dial(a))
				for node := range nodes {
					j.compare(s, s.Dial(node), allQueries)
					s.client(node).Expect("FT.INFO books", fmt.Sprintf("…num_docs %d …percent_indexed 1 …", books))
				}

				// Any node reads a cursor, but only for its user.
				x := s.client(a)
				page, rows := testkit.Must(s, x, queryOf("FT.AGGREGATE books * | LOAD 1 @__key WITHCURSOR COUNT 70")...), map[string]bool{}
				s.client(b).Expect(fmt.Sprint("ACL SETUSER ann on >pw +@all ~*;AUTH ann pw;FT.CURSOR READ books ", page.Elems[1].Int), "OK; OK; Cursor not found")
				for node := b; ; node = (node + 1) % nodes {
					for _, row := range page.Elems[0].Elems[1:] {
						rows[row.Elems[1].Text()] = true
					}
					if page.Elems[1].Int == 0 {
						break
					}
					page = testkit.Must(s, s.Dial(node), "FT.CURSOR", "READ", "books", fmt.Sprint(page.Elems[1].Int))
				}
				if len(rows) != books {
					s.Errorf("the cursor has %d different rows", len(rows))
				}

				count := "FT.SEARCH books * LIMIT 0 0"
				script := `EVAL "return redis.call('FT.SEARCH','books','*','LIMIT',0,0)" 0`
				for node := range nodes {
					if flags == "" {
						s.client(node).Expect("MULTI;"+count+";EXEC;"+script, "OK; CROSSSLOT…; EXECABORT…; CROSSSLOT…")
					} else {
						s.client(node).Expect("MULTI;HSET book:new year 1;"+count+";DEL book:new;EXEC;"+script, "OK; QUEUED; QUEUED; QUEUED; [1 [401] 1]; [400]")
					}
				}

				s.client(c).Expect("SET other 1;MULTI;FT.DROPINDEX books DD;EXEC", "OK; OK; QUEUED; [ERR in a cluster…]")
				s.client(c).Expect("FT.DROPINDEX books DD;EXISTS other;FT.DROPINDEX books DD", "OK; 1; Unknown Index name")
				x.Expect("FT._LIST;"+createBooks+";"+count, "(empty array); OK; [0]")
			})
		})
	}
}

func TestSearchThroughAReshardAndAFailover(t *testing.T) {
	tell(t, "", func(s story) {
		j := fillBooks(s, s.Dial(a))
		stop := j.repeat(s, s.Dial(a))
		defer stop()
		s.client(a).Expect("CLUSTER RESHARD 3", "OK")
		s.Await(a, "three shards", func(status *topology.Status) bool { return status.Settled() && status.Topology.ShardsInUse() == 3 })
		j.compare(s, s.Dial(b), allQueries)

		s.client(c).Transfer(c, 1)
		s.Kill(c)
		s.Await(a, "other leaders", func(status *topology.Status) bool {
			return !strings.Contains(strings.Join(status.Leaders, " "), status.Topology.Nodes[c].ID) && status.Leaders[1] != ""
		})
		j.compare(s, s.Dial(b), allQueries)
		s.Restart(c)
		s.Settle()
		s.lead(c, "")
		stop()
		j.compare(s, s.Dial(c), allQueries)

		// Without a majority only a client that accepts stale reads has an answer.
		s.lead(b, "")
		s.Kill(b)
		s.Kill(c)
		x := s.client(a)
		x.Awaits("FT.SEARCH books * LIMIT 0 0 TIMEOUT 100", "CLUSTERDOWN…")
		x.Expect("READONLY", "OK")
		j.compare(s, x.Conn, allQueries)
	})
}

func TestIndexesBelongToTheCluster(t *testing.T) {
	for _, flags := range []string{"", "--cluster-allow-cross-slot yes"} {
		t.Run(flags, func(t *testing.T) {
			tell(t, flags, func(s story) {
				x, y := s.client(a), s.client(b)
				x.Expect("FT.CREATE i SCHEMA;FT.DROPINDEX i;FLUSHALL", "Fields…; Unknown Index name; OK")
				x.Expect("FT.CREATE i SCHEMA t TEXT;SELECT 2;FT.CREATE j PREFIX 1 j: SCHEMA t TEXT;HSET j:1 t word n 1", "OK; OK; OK; 2")
				y.Expect("FT._LIST;FT.CREATE i SCHEMA t TAG;SELECT 2;FT.ALTER j SCHEMA ADD n NUMERIC;FT.ALIASADD k j", "[i]; Index already exists; OK; OK; OK")
				x.Expect(`FT.SEARCH k "@n:[1 1]" NOCONTENT;MULTI;SELECT 3;FT.CREATE m SCHEMA t TEXT;EXEC;HSET m t word;FT.SEARCH m word NOCONTENT`,
					"[1 j:1]; OK; QUEUED; QUEUED; [OK OK]; 1; [1 m]")

				// The rules of the client's user apply, and not those of the default user.
				y.Expect("ACL SETUSER ann on >pw +@all ~ann:*;AUTH ann pw;FT.DROPINDEX j;FT.CREATE all SCHEMA t TEXT;FT.SEARCH j *;FT.CREATE own PREFIX 1 ann: SCHEMA t TEXT",
					"OK; OK; NOPERM…; NOPERM…; NOPERM…; OK")

				// A node that loads its groups keeps the indexes.
				x.Expect("BGSAVE", "…")
				s.Restart(a)
				s.Settle()
				s.lead(a, "")
				x = s.client(a)
				x.Expect("SELECT 2;FT._LIST;FT.SEARCH k word NOCONTENT", "OK; [j own]; [1 j:1]")

				s.client(c).Expect("SELECT 2;FLUSHDB NONSENSE;FT._LIST;FLUSHDB;FT._LIST", "OK; ERR syntax error; [j own]; OK; (empty array)")
				x.Expect("FT._LIST;SELECT 0;FT._LIST;FLUSHALL", "(empty array); OK; [i]; OK")
				s.client(c).Expect("FT._LIST;SELECT 3;FT._LIST", "(empty array); OK; (empty array)")
			})
		})
	}
}

func TestSearchKeepsToItsLimitsInACluster(t *testing.T) {
	tell(t, "--max-memory 16mb", func(s story) {
		x := s.client(a)
		x.Expect("SELECT 1", "OK")
		long := " PREFIX 1 " + strings.Repeat("p", 60_000) + " SCHEMA t TAG"
		for i := range 34 {
			x.Expect(fmt.Sprint("FT.CREATE i", i, long), "OK")
		}
		x.Expect("FT.CREATE more"+long+";SELECT 0;FT.CREATE i SCHEMA t TEXT;HSET k t word", "ERR the definitions…; OK; OK; 1")

		// The query would take hours on the other node, and holds the memory of its list meanwhile.
		s.lead(b, "")
		x.Expect("CONFIG SET search_timeout 50ms", "OK")
		gone, leader := s.Dial(a), s.Dial(b)
		if err := gone.Send("FT.AGGREGATE", "i", "*", "APPLY", "split('"+strings.Repeat("x,", 1000)+"')", "AS", "a", "APPLY", "@a", "AS", "b",
			"APPLY", "@a", "AS", "c", "APPLY", "@a", "AS", "d", "GROUPBY", "4", "@a", "@b", "@c", "@d", "TIMEOUT", "0"); err != nil {
			s.Fatal(err)
		}
		isOver := func() bool {
			return strings.Contains(testkit.Must(s, leader, "INFO", "search").Text(), "search_used_memory_queries:0\r")
		}
		testkit.Eventually(s, "the query to begin", func() bool { return !isOver() })
		gone.Close()
		testkit.Eventually(s, "the query to end with its client", isOver)
	})
}

func TestCursorOfAClusterReadsMoreThanQueriesMayHold(t *testing.T) {
	tell(t, "--max-memory 100mb", func(s story) {
		const documents = 400 // 24 MB
		conns := []*testkit.Conn{s.Dial(a), s.Dial(b)}
		s.client(a).Expect("FT.CREATE ix SCHEMA n NUMERIC", "OK")
		for i := range documents {
			testkit.Must(s, conns[0], "HSET", fmt.Sprint(i), "n", fmt.Sprint(i), "page", strings.Repeat("x", 60_000))
		}
		s.client(a).Expect("FT.AGGREGATE ix * LOAD *", "OOM the query…")
		for steps, want := range map[string]struct{ total, least, count int }{
			"": {documents, 0, documents}, "FILTER @n>=10": {documents - 10, 10, documents - 10}, "SORTBY 2 @n ASC LIMIT 90 300": {documents, 90, 300},
		} {
			var numbers []int
			command := strings.Fields("FT.AGGREGATE ix * LOAD 2 n page " + steps + " WITHCURSOR COUNT 7")
			for i, id := 0, int64(-1); id != 0; i++ { // every other page comes through a node that lacks the cursor
				reply := testkit.Must(s, conns[i%2], command...)
				if total := int(reply.Elems[0].Elems[0].Int); total != want.total {
					s.Fatalf("%s: the total is %d", steps, total)
				}
				for _, row := range reply.Elems[0].Elems[1:] {
					n, _ := strconv.Atoi(row.Elems[1].Text())
					numbers = append(numbers, n)
				}
				id, command = reply.Elems[1].Int, []string{"FT.CURSOR", "READ", "ix", reply.Elems[1].Text()}
			}
			if !strings.HasPrefix(steps, "SORTBY") {
				slices.Sort(numbers)
			}
			for i, n := range numbers {
				if n != want.least+i {
					s.Fatalf("%s: row %d is %d", steps, i, n)
				}
			}
			if len(numbers) != want.count {
				s.Errorf("%s: %d rows", steps, len(numbers))
			}
		}
	})
}

func TestRestartedNodeBuildsItsIndexesBeforeItLeads(t *testing.T) {
	tell(t, "", func(s story) {
		var body strings.Builder
		for i := range testkit.Size(6000, 400) { // the race detector makes a new word cost some 30 µs, in each index of each copy
			fmt.Fprint(&body, "w", i, " ")
		}
		x := s.client(a)
		for i := range 10 {
			x.Expect(fmt.Sprint("FT.CREATE ix", i, " SCHEMA body TEXT"), "OK")
		}
		for i := range 100 {
			testkit.Must(s, x.Conn, "HSET", fmt.Sprint(i), "body", body.String())
		}
		s.client(c).Expect("SAVE", "OK")
		s.Stop(c)
		s.Restart(c)
		s.Await(c, "a leadership", func(status *topology.Status) bool {
			return status.Topology != nil && slices.Contains(status.Leaders[:status.Topology.Meta()], status.Self.ID)
		})
		if info := testkit.Must(s, s.Dial(c), "INFO", "search").Text(); !strings.Contains(info, "search_total_num_docs_in_indexes:1000\r") {
			s.Errorf("the node leads with:\n%s", info)
		}
	})
}

// A node has its definitions before the keys of its checkpoint.
func TestNodeIndexesTheKeysOfItsBackend(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	if _, err := backend.Find("lmdb"); err != nil {
		testkit.Lacking(t, err)
	}
	cluster := clustertest.Start(t, 1, map[string]string{"storage_backend": "lmdb", "replication_factor": "1"})
	j := fillBooks(t, cluster.Dial(0))
	cluster.Restart(0)
	cluster.Settle()
	j.compare(t, cluster.Dial(0), allQueries)
	if !strings.Contains(cluster.ServerLog(0), fmt.Sprint("groups=2 keys=", books)) {
		t.Error("the start has loaded no checkpoint")
	}
}

// Definitions come from a primary, go into a backup, come from that into a new cluster, and are imported from there.
func TestIndexesMoveIntoAndOutOfClusters(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	settings := map[string]string{"replication_factor": "1"}
	single, first := testkit.StartBinary(t, "--repl-diskless-sync-delay", "0"), clustertest.Start(t, 1, settings)
	primary, x := client{TB: t, Conn: testkit.Connect(t, single)}, client{TB: t, Conn: first.Dial(a)}
	primary.Expect("SELECT 1;HSET k t word;FT.CREATE early SCHEMA t TEXT;FT.ALIASADD alias early", "OK; 1; OK; OK")
	x.Expect("SELECT 1;FT.CREATE own SCHEMA t TEXT;REPLICAOF "+strings.Replace(single.Addr, ":", " ", 1), "OK; OK; OK")
	x.Awaits("FT._LIST;FT.SEARCH alias word NOCONTENT", "[early]; [1 k]")
	primary.Expect("MULTI;FT.CREATE brief SCHEMA t TEXT;FLUSHDB;FT.CREATE late SCHEMA t TEXT;EXEC;HSET l n 1;FT.ALTER late SCHEMA ADD n NUMERIC;FT.ALIASADD alias late", "…; OK")
	const ask, want = `SELECT 1;FT._LIST;FT.SEARCH alias "@n:[1 1]" NOCONTENT`, "OK; [late]; [1 l]"
	x.Awaits(ask, want)
	x.Expect("INFO replication;REPLICAOF NO ONE", "…slave_priority:100…; OK") // which is 0 after a divergence

	second := clustertest.New(t, 1, settings)
	if err := (&datatools.Source{Dir: first.Dir("a")}).Backup(t.Context(), io.Discard, first.Dir("backup")); err != nil {
		t.Fatal(err)
	}
	if err := datatools.Restore(t.Context(), io.Discard, nil, first.Dir("backup"), second.Dir("a"), false); err != nil {
		t.Fatal(err)
	}
	second.Restart(a)
	testkit.Eventually(t, "the bootstrap", func() bool { return strings.Contains(second.ServerLog(a), "the cluster has the data") })
	client{TB: t, Conn: second.Dial(a)}.Expect(ask, want)

	second.Stop(a)
	x.Expect("FLUSHALL;FT._LIST", "OK; (empty array)")
	if out, code := testkit.RunProcess(t, testkit.ProcessSpec{Args: []string{"import", second.Dir("a"), "--to", first.Address(a)}}); code != 0 {
		t.Fatal(out)
	}
	x.Expect(ask, want)
}

func TestSearchForAClientOfSentinel(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := startForSentinel(t)
	x, y := client{TB: t, Conn: cluster.Dial(a)}, client{TB: t, Conn: cluster.Dial(b)}
	x.Expect("FT.CREATE i SCHEMA t TEXT;HSET k t word", "OK; 1")
	reader := client{TB: t, Conn: cluster.Dial(a)}
	for _, each := range []client{reader, y} {
		each.Expect("FT.SEARCH i word NOCONTENT", "[1 k]")
	}
	// A client that has only searched on the master must look for the new master too.
	cluster.Lead(b)
	reader.Hears("(closed)")
	y.Expect("FT.SEARCH i word NOCONTENT", "[1 k]")
}
