package searchtest

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Judge asks both indexes so many random queries, and fails the test unless each answer is that of a walk over the keys. No key
// may change meanwhile. It returns how many documents were found in all.
func Judge(t testing.TB, c testkit.Doer, r *rand.Rand, queries int) (found int) {
	t.Helper()
	all := readAll(t, c)
	for i := range queries {
		index, v := []string{HashIndex, JSONIndex}[i%2], randomVector(r)
		q := randomCondition(r, 3)
		if i < 2 {
			q = condition{"*", func(*document, []float32) bool { return true }}
		}
		matches := slices.DeleteFunc(slices.Clone(all[index]), func(d *document) bool { return !q.holds(d, v) })
		ask := func(command, text, options string) []string {
			reply := testkit.Must(t, c, append([]string{command, index, text, "PARAMS", "2", "v", blob(v), "DIALECT", "2", "TIMEOUT", "0"}, strings.Fields(options)...)...)
			var flat []string
			for _, element := range reply.Elems {
				if element.Elems == nil {
					flat = append(flat, element.Text())
				}
				for _, inner := range element.Elems {
					flat = append(flat, inner.Text())
				}
			}
			return flat
		}
		if got, want := compare(r, q, v, matches, ask); !slices.Equal(got, want) {
			t.Fatalf("%s: %s with %v\n got %q\nwant %q", index, q.text, v, got, want)
		}
		found += len(matches)
	}
	return found
}

// compare asks for the matches in one of several ways.
func compare(r *rand.Rand, q condition, v []float32, matches []*document, ask func(command, text, options string) []string) (got, want []string) {
	keys := func(some []*document, total int) []string {
		all := []string{strconv.Itoa(total)}
		for _, d := range some {
			all = append(all, d.key)
		}
		return all
	}
	switch r.IntN(4) {
	case 0:
		k := 1 + r.IntN(6)
		matches = slices.DeleteFunc(matches, func(d *document) bool { return d.Vector == nil })
		slices.SortStableFunc(matches, func(a, b *document) int { return cmp.Compare(distance(a.Vector, v), distance(b.Vector, v)) })
		want = []string{strconv.Itoa(min(k, len(matches)))}
		for _, d := range matches[:min(k, len(matches))] {
			want = append(want, d.key, "d", fmt.Sprint(distance(d.Vector, v)))
		}
		return ask("FT.SEARCH", fmt.Sprintf("(%s)=>[KNN %d @v $v AS d]", q.text, k), "RETURN 1 d"), want
	case 1:
		highest := func(d *document) float64 {
			if n, exists := d.number(); exists {
				return -n
			}
			return math.Inf(1)
		}
		slices.SortStableFunc(matches, func(a, b *document) int { return cmp.Compare(highest(a), highest(b)) })
		return ask("FT.SEARCH", q.text, "NOCONTENT SORTBY n DESC LIMIT 2 5"), keys(matches[min(2, len(matches)):min(7, len(matches))], len(matches))
	case 2:
		sum, bytes := "nan", "nan"
		add := func(to *string, n float64) {
			before, _ := strconv.ParseFloat(strings.TrimPrefix(*to, "nan"), 64) // 0 for the first
			*to = fmt.Sprint(before + n)
		}
		for _, d := range matches {
			if n, exists := d.number(); exists {
				add(&sum, n)
			}
			if d.Body != nil {
				add(&bytes, float64(len(*d.Body)))
			}
		}
		if want = []string{"0"}; len(matches) > 0 {
			want = []string{"1", "count", strconv.Itoa(len(matches)), "sum", sum, "bytes", bytes}
		}
		return ask("FT.AGGREGATE", q.text, "APPLY strlen(@body) AS b GROUPBY 0 REDUCE COUNT 0 AS count REDUCE SUM 1 @n AS sum REDUCE SUM 1 @b AS bytes"), want
	}
	got = ask("FT.SEARCH", q.text, "NOCONTENT LIMIT 0 100000")
	slices.Sort(got[1:])
	return got, keys(matches, len(matches))
}
