package comparison

import (
	"compress/gzip"
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// mostHits tries every choice that a cache has; held is its keys, as bits.
func mostHits(requests []uint32, held uint, capacity int) (most int) {
	if bits.OnesCount(held) > capacity {
		for rest := held; rest != 0; rest &= rest - 1 {
			most = max(most, mostHits(requests, held&^(rest&-rest), capacity))
		}
		return most
	}
	if len(requests) == 0 {
		return 0
	}
	return int(held>>requests[0]&1) + mostHits(requests[1:], held|1<<requests[0], capacity)
}

func TestBeladyAgainstBruteForce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		requests, capacity := make([]uint32, 1+rng.IntN(14)), 1+rng.IntN(4)
		for i := range requests {
			requests[i] = rng.Uint32N(6)
		}
		// Belady's rule is also best for every beginning of a trace.
		for _, from := range []int{0, len(requests) / 2} {
			want := mostHits(requests, 0, capacity) - mostHits(requests[:from], 0, capacity)
			if got := beladyHits(requests, capacity, from); got != want {
				t.Fatalf("%v in %d keys, from %d: %d hits, want %d", requests, capacity, from, got, want)
			}
		}
	}
}

func TestReadTrace(t *testing.T) {
	f := func(input, want string) {
		t.Helper()
		trace, err := readTrace(strings.NewReader(input), 6)
		got := fmt.Sprint(trace.keys, trace.requests)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%.40q: %s, want %s", input, got, want)
		}
	}
	const untidy = "\ufeffa\r\n\r\nb c\r\n \t\nb\n a"
	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	fmt.Fprint(w, untidy)
	w.Close()

	f("a\nb\na\n", "2 [0 1 0]")
	f(untidy, "3 [0 1 2 0]")
	f(packed.String(), "3 [0 1 2 0]")
	f(packed.String()[:packed.Len()-3], "unexpected EOF")
	f("\x1f\x8b is how it begins", "gzip: invalid header")
	f("", "it has no keys")
	f("\ufeff\n\n", "it has no keys")
	f("1,a\n2,a\n", "no key comes twice")
	f("\xff\xfea\x00\n\x00a\x00", "1 [0 0]")
	f("a\x00\n\x00", "line 1 is binary, or UTF-16")
	f("a\n"+strings.Repeat("b", 5000), "line 2 is longer than 4096 bytes")
	f(strings.Repeat("\n", 7), "it has more than 6 lines")
}

func TestDrawnTraces(t *testing.T) {
	const keys = 1000
	traces := drawnTraces(keys)
	zipf, scans, shifting := traces[1], traces[2], traces[3]
	// The harmonic numbers of 50 and of 1000.
	if got, want := zipf.hitRate(zipf.mostProbableHits(50)), 4.499/7.485; math.Abs(got-want) > 0.015 {
		t.Errorf("the most probable keys hit %v, want %v", got, want)
	}
	scanned := slices.DeleteFunc(slices.Sorted(slices.Values(scans.requests)), func(key uint32) bool { return key < keys })
	if n := len(scanned); n != len(scans.requests)/4 || len(slices.Compact(scanned)) != n {
		t.Errorf("%d requests of scans, or some twice", n)
	}
	hottest := map[int]bool{}
	for part := range slices.Chunk(shifting.requests, len(shifting.requests)/hotSets) {
		uses := make([]int, keys)
		for _, key := range part {
			uses[key]++
		}
		hottest[slices.Index(uses, slices.Max(uses))] = true
	}
	if len(hottest) != hotSets {
		t.Errorf("hottest keys %v", hottest)
	}
}
