package clustertest_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// valueAt descends through maps.
func valueAt(v resp.Value, names ...string) resp.Value {
	for _, name := range names {
		elements := v.Elems
		v = resp.Value{}
		for i := 0; i+1 < len(elements); i += 2 {
			if elements[i].Text() == name {
				v = elements[i+1]
			}
		}
	}
	return v
}

func TestHybridProfilesAndArraysInACluster(t *testing.T) {
	single, err := embedded.Open(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer single.Close()
	tell(t, "", func(s story) {
		dial := func(node int) *testkit.Conn {
			conn := s.Dial(node)
			testkit.Must(s, conn, "HELLO", "3")
			return conn
		}
		for _, c := range []testkit.Doer{single, s.Dial(a)} {
			testkit.Must(s, c, strings.Fields(createBooks)...)
			testkit.Must(s, c, strings.Fields("FT.CREATE js ON JSON SCHEMA $.n[*] AS n NUMERIC")...)
			for i := range 100 {
				testkit.Must(s, c, setBook(i)...)
				testkit.Must(s, c, "JSON.SET", fmt.Sprint("json:", i), "$", fmt.Sprintf(`{"n":[%d,%d]}`, i%12, i%5))
			}
		}
		for node, steps := range []string{
			"KNN 2 K 30 COMBINE RRF 2 WINDOW 25 LIMIT 5 30",
			"RANGE 2 RADIUS 0.2 FILTER @year<1900 YIELD_SCORE_AS s COMBINE LINEAR 0 LOAD * FILTER @year>1820",
			"GROUPBY 1 @genre REDUCE SUM 1 @year REDUCE MAX 1 @__score",
		} {
			args := append(strings.Fields("FT.HYBRID books SEARCH whale|harbor VSIM @flat $v "+steps), "PARAMS", "2", "v", vectorOf(0.3, 0.6))
			got, want := valueAt(testkit.Must(s, dial(node), args...), "results"), valueAt(testkit.Must(s, single, args...), "results")
			if got.String() != want.String() || len(got.Elems) < 5 {
				s.Errorf("%s:\n%.1500s\nwant\n%.1500s", steps, got, want)
			}
		}

		arrays := strings.Fields("FT.AGGREGATE js * GROUPBY 1 @n REDUCE SUM 1 @n AS sum APPLY @n+1 AS next SORTBY 2 @next DESC DIALECT 3")
		if got, want := testkit.Must(s, dial(b), arrays...).String(), testkit.Must(s, single, arrays...).String(); got != want || !strings.Contains(got, "[11,") {
			s.Errorf("%s\nwant\n%s", got, want)
		}

		// The nodes' profiles together have each match once.
		f := func(query string, want int64, side ...string) {
			reply, matches := testkit.Must(s, dial(c), strings.Fields("FT.PROFILE books "+query)...), int64(0)
			profile := reply.Elems[len(reply.Elems)-1]
			for _, node := range valueAt(profile, "Shards").Elems {
				if valueAt(node, "Shard ID").Text() != "" {
					matches += valueAt(valueAt(node, side...), "Iterators profile", "Number of reading operations").Int
				}
			}
			if matches != want || len(valueAt(profile, "Coordinator", "Result processors profile").Elems) == 0 {
				s.Errorf("%s: %d matches, want %d\n%s", query, matches, want, profile)
			}
		}
		whales := valueAt(testkit.Must(s, single, "FT.SEARCH", "books", "whale"), "total_results").Int
		f("SEARCH QUERY whale", whales)
		f("SEARCH QUERY whale LIMIT 200 5", whales)
		f("AGGREGATE QUERY * GROUPBY 1 @genre", 100)
		f("HYBRID QUERY SEARCH whale VSIM @flat 12345678", whales, "SEARCH")
	})
}
