package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/search/searchtest"
	"hyperkv/internal/testkit"
)

// Each event disturbs the keys in another way than by a plain write.
func TestAgreesWithAWalkOverTheKeys(t *testing.T) {
	const keys = 120
	for _, shards := range []int{1, 2, 7} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			t.Parallel()
			s, r := serve(t, shards), rand.New(rand.NewPCG(testkit.Seed(t), uint64(shards)))
			c := s.Dial(t)
			s.PassTime(0)
			write := func(n int) {
				for range n {
					testkit.Ask(t, c, searchtest.RandomWrite(r, keys)...)
				}
			}
			someKey := func() string { return searchtest.Prefix + strconv.Itoa(r.IntN(keys)) }
			giveTTLs := func() {
				for range 20 {
					testkit.Ask(t, c, "PEXPIRE", someKey(), "10")
					testkit.Ask(t, c, "HPEXPIRE", someKey(), "10", "FIELDS", "2", "body", "v")
				}
			}
			events := []func(){
				func() { giveTTLs(); s.PassTime(time.Second) },
				func() { // as on a replica, what has expired stays in memory
					do(t, c, "DEBUG SET-ACTIVE-EXPIRE 0")
					giveTTLs()
					s.PassTime(time.Second)
					indexed := count(t, c, searchtest.HashIndex, "*") + count(t, c, searchtest.JSONIndex, "*")
					do(t, c, "DEBUG SET-ACTIVE-EXPIRE 1")
					s.PassTime(time.Second)
					if after := count(t, c, searchtest.HashIndex, "*") + count(t, c, searchtest.JSONIndex, "*"); after != indexed {
						t.Errorf("%d documents were found before their expiry was carried out, and %d after", indexed, after)
					}
				},
				func() { // the script is undone when it reaches a key that it has not named, and then takes another way
					testkit.Ask(t, c, "EVAL", `redis.call('del', KEYS[1]) redis.call('hset', KEYS[1], 'body', 'dog')
						redis.call('ft.search', 'hashes', 'dog') return redis.call('del', ARGV[1])`, "1", someKey(), someKey())
				},
				func() { killScript(t, s, c, someKey()) },
				func() { do(t, c, "MULTI"); write(30); do(t, c, "FT.SEARCH hashes cat"); write(30); do(t, c, "EXEC") },
				func() { do(t, c, "SELECT 1"); write(200); do(t, c, "SWAPDB 0 1"); do(t, c, "SELECT 0") },
				func() { testkit.Ask(t, c, "MOVE", someKey(), "1") },
				func() {
					do(t, c, "CONFIG SET maxmemory-policy allkeys-random maxmemory "+strconv.Itoa(fact(t, c, "memory", "used_memory_dataset")))
					write(20)
					do(t, c, "CONFIG SET maxmemory 0")
				},
				func() {
					do(t, c, "FT.DROPINDEX hashes")
					do(t, c, "FT.DROPINDEX documents")
					write(50)
					searchtest.Create(t, c)
				},
			}
			write(200)
			searchtest.Create(t, c)
			found := 0
			for round := range testkit.Size(10, 1) * len(events) {
				write(150)
				events[round%len(events)]()
				found += searchtest.Judge(t, c, r, 24)
			}
			if found < 500 {
				t.Errorf("only %d documents were found", found)
			}
		})
	}
}

// killScript has a script change a key and flush the database, search what is left, and be undone.
func killScript(t *testing.T, s interface {
	Dial(testing.TB) testkit.Client
}, c testkit.Client, key string) {
	killer := s.Dial(t)
	defer killer.Close()
	if err := c.Send("EVAL", `redis.call('ft.search', 'hashes', '*') redis.call('del', ARGV[1]) redis.call('ft.search', 'hashes', '*')
		redis.call('flushdb') redis.call('hset', ARGV[1], 'body', 'dog') redis.call('ft.search', 'hashes', 'dog') while true do end`, "0", key); err != nil {
		t.Fatal(err)
	}
	testkit.KillScript(t, killer, "SCRIPT")
	if reply, err := c.Receive(testkit.Patience); err != nil || reply.Err() == nil {
		t.Fatalf("the script has answered %v, %v", reply, err)
	}
}

// Writers keep changing documents that match all the while, so that each has other terms and numbers whenever a query pauses.
func TestDocumentThatMatchesThroughoutIsFoundOnce(t *testing.T) {
	const documents = 3000
	s := serve(t, 2)
	c := s.Dial(t)
	do(t, c, "FT.CREATE ix SCHEMA body TEXT n NUMERIC twin NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
	version := func(i, n int) []string {
		return []string{"HSET", strconv.Itoa(i), "body", fmt.Sprint("word", n), "n", strconv.Itoa(n), "twin", strconv.Itoa(n), "v", string([]byte{byte(n % 9), 0})}
	}
	fill(t, c, documents, func(i int) []string { return version(i, i) })
	var isOver atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer isOver.Store(true)
	for seed := range uint64(2) {
		writer, r := s.Dial(t), rand.New(rand.NewPCG(seed, 0))
		writers.Go(func() {
			for !isOver.Load() {
				_, _ = writer.Do(version(r.IntN(documents), r.IntN(1_000_000))...) // a failure shows in the queries
			}
		})
	}
	for range testkit.Size(20, 2) {
		for _, query := range []string{"word*", "@n:[0 +inf]", "@n:[0 500000] | @n:[(500000 +inf]", "@v:[VECTOR_RANGE 100 $v]", "*=>[KNN 3000 @v $v]"} {
			reply := testkit.Must(t, c, "FT.SEARCH", "ix", query, "RETURN", "2", "n", "twin", "LIMIT", "0", "5000", "PARAMS", "2", "v", "\x00\x00", "DIALECT", "2")
			keys := map[string]bool{}
			for i := 1; i < len(reply.Elems); i += 2 {
				if fields := reply.Elems[i+1].Elems; fields[1].Text() == fields[3].Text() {
					keys[reply.Elems[i].Text()] = true
				}
			}
			if reply.Elems[0].Int != documents || len(keys) != documents || len(reply.Elems) != 1+2*documents {
				t.Fatalf("%s: %d documents were counted, and %d of %d shown are different and whole", query, reply.Elems[0].Int, len(keys), len(reply.Elems)/2)
			}
		}
		for _, order := range []string{"n", "distance"} {
			reply := testkit.Must(t, c, "FT.SEARCH", "ix", "*=>[KNN 3000 @v $v AS distance]", "SORTBY", order, "RETURN", "2", "n", "distance",
				"LIMIT", "0", "3000", "PARAMS", "2", "v", "\x00\x00", "DIALECT", "2")
			for i, last := 2, 0; i < len(reply.Elems); i += 2 {
				row := map[string]int{}
				for pair := range slices.Chunk(reply.Elems[i].Elems, 2) {
					row[pair[0].Text()], _ = strconv.Atoi(pair[1].Text())
				}
				if x := row["n"] % 9; row["distance"] != x*x || row[order] < last {
					t.Fatalf("by %s: %v comes after %d", order, row, last)
				}
				last = row[order]
			}
		}
	}
}

func TestScoresDoNotDependOnTheShards(t *testing.T) {
	var first string
	for _, shards := range []int{1, 2, 7} {
		c, r := serve(t, shards).Dial(t), rand.New(rand.NewPCG(1, 2))
		searchtest.Create(t, c)
		for range 400 {
			testkit.Ask(t, c, searchtest.RandomWrite(r, 100)...)
		}
		got := ""
		for _, scorer := range []string{"BM25STD", "BM25", "TFIDF", "DISMAX"} {
			got += do(t, c, "FT.SEARCH hashes '(walking | ca*) ~dog' NOCONTENT WITHSCORES LIMIT 0 100 SCORER "+scorer).String()
		}
		if first == "" {
			first = got
		} else if got != first {
			t.Errorf("with %d shards:\n%.500s\nwith one:\n%.500s", shards, got, first)
		}
	}
}
