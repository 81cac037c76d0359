package generator

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	hashslot "hyperkv/internal/slot"
	"hyperkv/resp"
)

// toyLeader divides the slots unevenly among three nodes, with two ranges for the first.
func toyLeader(slot int) int { return slot / (hashslot.Count / 4) % 3 }

// newToyCluster starts three toys that name toyLeader in CLUSTER SLOTS. Other commands go to answer, one at a time.
func newToyCluster(t *testing.T, answer func(node int, key string, nodes []string) (string, bool)) []string {
	var mu sync.Mutex // guards nodes, and whatever answer touches
	var nodes []string
	mu.Lock()
	defer mu.Unlock()
	for node := range 3 {
		nodes = append(nodes, newToy(t, func(request []byte) (string, bool) {
			mu.Lock()
			defer mu.Unlock()
			if v, _, _ := resp.ReadValue(request); v.Elems[0].Text() != "CLUSTER" {
				return answer(node, v.Elems[1].Text(), nodes)
			}
			reply := "*4\r\n"
			for first := 0; first < hashslot.Count; first += hashslot.Count / 4 {
				_, port, _ := net.SplitHostPort(nodes[toyLeader(first)])
				reply += fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n*2\r\n$-1\r\n:%s\r\n", first, first+hashslot.Count/4-1, port)
			}
			return reply, false
		}).Address)
	}
	return nodes
}

func TestKeysGoToTheirLeaders(t *testing.T) {
	arrived := make(chan string, 2000)
	nodes := newToyCluster(t, func(node int, key string, _ []string) (string, bool) {
		if toyLeader(hashslot.Of([]byte(key))) != node {
			return "-MOVED\r\n", false
		}
		arrived <- key
		return "+OK\r\n", false
	})
	seen := func() (keys map[string]int, leaders map[int]bool) {
		keys, leaders = map[string]int{}, map[int]bool{}
		for range len(arrived) {
			key := <-arrived
			keys[key]++
			leaders[toyLeader(hashslot.Of([]byte(key)))] = true
		}
		return keys, leaders
	}
	target := Target{Network: "tcp", Address: nodes[1], Cluster: true}
	w := Workload{Ops: []Op{MustOp("set", 1), MustOp("get", 1)}, Connections: 10, Threads: 3, Pipeline: 4, Requests: 1000, Keys: Keys{Count: 1000}}

	if err := Fill(t.Context(), target, w); err != nil {
		t.Fatal(err)
	}
	keys, _ := seen()
	for i := range 1000 {
		if key := fmt.Sprintf("key:%012d", i); keys[key] != 1 {
			t.Fatalf("the fill wrote %s %d times", key, keys[key])
		}
	}
	for _, w.Keys.Pattern = range []Pattern{Uniform, Sequential, Zipf, Gaussian} {
		for _, w.Rate = range []float64{0, 1e6} {
			r, err := Run(t.Context(), target, w)
			if keys, leaders := seen(); err != nil || r.Errors > 0 || len(leaders) != 3 || len(keys) < 50 {
				t.Errorf("%s at rate %v: %d keys on %d leaders, %v, %v", w.Keys.Pattern, w.Rate, len(keys), len(leaders), r.ErrorTexts, err)
			}
		}
	}
}

func TestWhatCannotBeRoutedIsRefused(t *testing.T) {
	f := func(address string, w Workload, want string) {
		t.Helper()
		if _, err := Run(t.Context(), Target{Network: "tcp", Address: address, Cluster: true}, w); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	node := newToyCluster(t, func(int, string, []string) (string, bool) { return "+OK\r\n", false })[0]
	f(node, tiny("mset"), "exactly one __key__")
	f(node, tiny("lpush"), "exactly one __key__")
	f(node, Workload{Connections: 5, Threads: 2, Keys: Keys{Count: 100}}, "at least 6 connections")
	f(node, Workload{Keys: Keys{Count: clusterKeysMax + 1}}, "at most")

	saying := func(reply string) string {
		return newToy(t, func([]byte) (string, bool) { return reply, false }).Address
	}
	f(saying("-ERR This instance has cluster support disabled\r\n"), tiny("get"), "support disabled")
	f(saying("*0\r\n"), tiny("get"), "slot 0 has no leader")
	f(saying("*1\r\n:1\r\n"), tiny("get"), "not ranges of slots")
	f(saying("*1\r\n*3\r\n:0\r\n:16384\r\n*2\r\n$-1\r\n:0\r\n"), tiny("get"), "not ranges of slots")
}
