package sorting_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine/internal/commands/sorting"
	"hyperkv/internal/familykit"
	"hyperkv/resp"
)

// A part of what is sorted is what would stand there if all were sorted, and costs a few
// comparisons for each item, whatever the order they come in.
func TestSortPart(t *testing.T) {
	orders := map[string]func(r *rand.Rand, i, n int) int{
		"random":   func(r *rand.Rand, _, n int) int { return r.IntN(n) },
		"few":      func(r *rand.Rand, _, _ int) int { return r.IntN(3) },
		"same":     func(*rand.Rand, int, int) int { return 1 },
		"rising":   func(_ *rand.Rand, i, _ int) int { return i },
		"falling":  func(_ *rand.Rand, i, n int) int { return n - i },
		"organ":    func(_ *rand.Rand, i, n int) int { return min(i, n-i) },
		"sawtooth": func(_ *rand.Rand, i, _ int) int { return i % 100 },
	}
	for name, order := range orders {
		r := rand.New(rand.NewPCG(1, 2))
		for _, n := range []int{1, 2, 3, 65, 66, 1000, 60_000} {
			all := make([]int, n)
			for i := range all {
				all[i] = order(r, i, n)
			}
			want := slices.Sorted(slices.Values(all))
			for _, part := range [][2]int{{0, 10}, {n / 2, n/2 + 10}, {n - 3, n}, {n / 3, n / 2}, {0, n}, {n / 2, n / 2}} {
				from, to := max(part[0], 0), min(part[1], n)
				got, compared := slices.Clone(all), 0
				sorting.SortPart(got, from, to, func(a, b int) int {
					compared++
					return cmp.Compare(a, b)
				})
				if !slices.Equal(got[from:to], want[from:to]) {
					t.Fatalf("%s: %d to %d of %d are wrong", name, from, to, n)
				}
				if to-from <= 10 && n > 1000 && compared > 12*n {
					t.Errorf("%s: %d comparisons for %d to %d of %d", name, compared, from, to, n)
				}
				if slices.Sort(got); !slices.Equal(got, want) {
					t.Fatalf("%s: others than were there", name)
				}
			}
		}
	}
}

// SORT with a limit answers what is there in the order of all, which is that of bytes, also among
// texts that begin alike, and those of equal weights stay as they are.
func TestSortLimits(t *testing.T) {
	h := handlers(t, familykit.Options{})
	c := h.Client(t)
	r := rand.New(rand.NewPCG(3, 4))
	for _, begin := range []string{"", "element:", "\x00\xff"} {
		c.Must("FLUSHALL")
		var all []string
		weights := map[string]string{}
		for i := range 600 {
			text := begin + strings.Repeat("\x00", r.IntN(2)*r.IntN(9)) + fmt.Sprint(r.IntN(1<<r.IntN(30)))
			text = text[:len(text)-r.IntN(2)]
			all = append(all, text)
			c.Must("RPUSH", "list", text)
			if i%3 > 0 {
				weights[text] = begin + strings.Repeat("x", r.IntN(4))
				c.Must("SET", "w:"+text, weights[text])
			}
		}
		f := func(order func(a, b string) int, args ...string) {
			t.Helper()
			for _, descending := range []bool{false, true} {
				want := slices.Clone(all)
				slices.SortStableFunc(want, func(a, b string) int {
					if descending {
						return order(b, a)
					}
					return order(a, b)
				})
				for _, part := range [][2]int{{0, 600}, {0, 5}, {300, 100}, {590, 100}} {
					line := append([]string{"SORT", "list", "ALPHA", "LIMIT", fmt.Sprint(part[0]), fmt.Sprint(part[1])}, args...)
					if descending {
						line = append(line, "DESC")
					}
					got := c.Must(line...).Elems
					from, to := part[0], min(part[0]+part[1], 600)
					if !slices.EqualFunc(got, want[from:to], func(v resp.Value, text string) bool { return v.Text() == text }) {
						t.Fatalf("%q is wrong", line)
					}
				}
			}
		}
		f(strings.Compare)
		f(func(a, b string) int {
			x, there := weights[a]
			y, also := weights[b]
			if there != also {
				return map[bool]int{true: 1, false: -1}[there]
			}
			return bytes.Compare([]byte(x), []byte(y))
		}, "BY", "w:*")
	}
}
