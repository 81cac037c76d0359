package sketch_test

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// These tests measure the errors that docs/performance.md gives, against exact counts. With -v they print the figures.

// streamLength is how many items or observations a test adds.
func streamLength() int {
	if testing.Short() {
		return 100_000
	}
	return 1_000_000
}

// send runs a command with the arguments in batches, and returns the elements of all replies.
func send(c *familykit.Client, command string, args []string) (replies []resp.Value) {
	for batch := range slices.Chunk(args, 1000) {
		replies = append(replies, c.Must(append(strings.Fields(command), batch...)...).Elems...)
	}
	return replies
}

func shareOfOnes(replies []resp.Value) float64 {
	ones := 0
	for _, reply := range replies {
		ones += int(reply.Int)
	}
	return float64(ones) / float64(len(replies))
}

func TestFiltersMissNothingAndKeepTheirRates(t *testing.T) {
	c, n := newClient(t), streamLength()
	added, others := items("user:", 0, n), items("other:", 0, n)
	f := func(reserve, add, ask string, rate float64) {
		t.Helper()
		run(t, c, "DEL k; "+reserve)
		send(c, add, added)
		found, wrong := shareOfOnes(send(c, ask, added)), shareOfOnes(send(c, ask, others))
		t.Logf("%s: %.3f %% false positives", reserve, 100*wrong)
		// The measured rate scatters around the true one.
		if found != 1 || wrong > rate+3*math.Sqrt(rate/float64(n)) {
			t.Errorf("%s finds %v of its items, and %v of others", reserve, found, wrong)
		}
	}
	size := strconv.Itoa(n)
	f("BF.RESERVE k 0.01 "+size, "BF.MADD k", "BF.MEXISTS k", 0.01)
	f("BF.RESERVE k 0.01 "+size+" NONSCALING", "BF.MADD k", "BF.MEXISTS k", 0.0101) // 7 hashes stand for the best number, 6.64
	f("BF.RESERVE k 0.01 10000", "BF.MADD k", "BF.MEXISTS k", 0.01)
	f("CF.RESERVE k "+strconv.Itoa(2*n), "CF.INSERT k ITEMS", "CF.MEXISTS k", 4.0/255)
	send(c, "CF.INSERT k ITEMS", others[:n/10])
	for _, item := range others[:n/10] {
		c.Must("CF.DEL", "k", item)
	}
	if found := shareOfOnes(send(c, "CF.MEXISTS k", added)); found != 1 {
		t.Errorf("after deletions of others, a cuckoo filter finds %v of its items", found)
	}
}

// skewed draws items from a million by Zipf's law, and counts them.
func skewed() (stream []string, counts map[string]int) {
	zipf, counts := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 1, 1_000_000), map[string]int{}
	for range streamLength() {
		item := "page:" + strconv.FormatUint(zipf.Uint64(), 10)
		stream = append(stream, item)
		counts[item]++
	}
	return stream, counts
}

func TestCountMinStaysWithinItsError(t *testing.T) {
	const share, probability = 0.001, 0.01
	c := newClient(t)
	stream, counts := skewed()
	run(t, c, "CMS.INITBYPROB k 0.001 0.01")
	var pairs []string
	for _, item := range stream {
		pairs = append(pairs, item, "1")
	}
	send(c, "CMS.INCRBY k", pairs)
	distinct, sum, worst, beyond := slices.Sorted(maps.Keys(counts)), 0, 0, 0
	for i, reply := range send(c, "CMS.QUERY k", distinct) {
		excess := int(reply.Int) - counts[distinct[i]]
		if sum, worst = sum+excess, max(worst, excess); excess < 0 {
			t.Fatalf("%s has the count %d, and not %d", distinct[i], counts[distinct[i]], reply.Int)
		} else if float64(excess) > share*float64(len(stream)) {
			beyond++
		}
	}
	t.Logf("%d items are too high by %d on average, and by %d at most", len(distinct), sum/len(distinct), worst)
	if float64(beyond) > probability*float64(len(distinct)) {
		t.Errorf("%d of %d counts are beyond the error", beyond, len(distinct))
	}
}

func TestTopKFindsTheMostFrequent(t *testing.T) {
	const k = 100
	c := newClient(t)
	stream, counts := skewed()
	run(t, c, "TOPK.RESERVE k 100 2000 5 0.9")
	send(c, "TOPK.ADD k", stream)
	byCount := slices.SortedFunc(maps.Values(counts), func(a, b int) int { return cmp.Compare(b, a) })
	right, worst := 0, 0.0
	for pair := range slices.Chunk(c.Must("TOPK.LIST", "k", "WITHCOUNT").Elems, 2) {
		count := counts[pair[0].Text()]
		if worst = max(worst, math.Abs(float64(int(pair[1].Int)-count))/float64(count)); count >= byCount[k-1] {
			right++
		}
	}
	t.Logf("%d of %d items are right, and their counts are off by at most %.2f %%", right, k, 100*worst)
	if right < k-2 || worst > 0.1 {
		t.Errorf("%d of %d items are right, and a count is off by %v", right, k, worst)
	}
}

func TestTDigestIsExactAtTheTails(t *testing.T) {
	c, random := newClient(t), rand.New(rand.NewPCG(1, 2))
	observations, texts := make([]float64, streamLength()), []string(nil)
	for i := range observations {
		observations[i] = math.Exp(2 * random.NormFloat64())
		texts = append(texts, strconv.FormatFloat(observations[i], 'g', -1, 64))
	}
	slices.Sort(observations)
	run(t, c, "TDIGEST.CREATE k")
	send(c, "TDIGEST.ADD k", texts)
	for _, share := range []float64{0.001, 0.5, 0.9, 0.99, 0.999} {
		estimate, _ := resp.ParseFloat(testkit.Must(t, c, "TDIGEST.QUANTILE", "k", strconv.FormatFloat(share, 'g', -1, 64)).Elems[0].Str)
		rank, _ := slices.BinarySearch(observations, estimate)
		off := math.Abs(float64(rank)/float64(len(observations)) - share)
		t.Logf("the quantile %v is off by %.4f %% of the observations", share, 100*off)
		if off > 0.25*share*(1-share) {
			t.Errorf("the estimate of the quantile %v has the rank %d of %d", share, rank, len(observations))
		}
	}
}
