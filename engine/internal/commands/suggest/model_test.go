package suggest_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// A model is a dictionary that looks at every suggestion.
type model map[string]*modelEntry

type modelEntry struct {
	score   float32
	payload string
}

// isNear reports whether two texts are at most one edit apart.
func isNear(a, b []rune) bool {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	return len(a)+len(b) <= 1 || len(a) > 0 && len(b) > 0 && (slices.Equal(a[1:], b[1:]) || slices.Equal(a[1:], b) || slices.Equal(a, b[1:]))
}

func beginsNear(text, prefix []rune) bool {
	for end := range len(text) + 1 {
		if isNear(text[:end], prefix) {
			return true
		}
	}
	return false
}

// complete returns texts, scores and payloads in turn.
func (m model) complete(prefix string, fuzzy bool, limit int) (reply []string) {
	type result struct {
		text, order string
		score       float32
	}
	var results []result
	sought := strings.ToLower(prefix)
	for text, e := range m {
		folded, score := strings.ToLower(text), e.score
		switch {
		case text == sought:
			score = math.MaxInt32
		case strings.HasPrefix(folded, sought):
		case fuzzy && beginsNear([]rune(folded), []rune(sought)):
			score = float32(float64(score) * math.Exp(-2))
		default:
			continue
		}
		order := folded + "\x00"
		if text != folded {
			order += text
		}
		rest := math.Abs(float64(utf8.RuneCountInString(text) - len(prefix)))
		results = append(results, result{text, order, float32(float64(score) / math.Sqrt(1+rest))})
	}
	slices.SortFunc(results, func(a, b result) int { return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.order, b.order)) })
	for _, r := range results[:min(len(results), limit)] {
		reply = append(reply, r.text, fmt.Sprint(float64(r.score)), m[r.text].payload)
	}
	return reply
}

// The dictionary grows to many blocks, and shrinks to nothing.
func TestAgainstModel(t *testing.T) {
	const steps = 12_000
	for seed, scores := range []int{1, 4, 100_000} {
		random, m := rand.New(rand.NewPCG(uint64(seed), 0)), model{}
		_, c := newHandlers(t)
		word := func(runesMax int) string {
			text := strings.Repeat("common beginning ", seed/2*random.IntN(2)) // longer than the key of a leaf
			for range 1 + random.IntN(runesMax) {
				text += string([]rune("aaabbcAéÉ語")[random.IntN(10)])
			}
			return text
		}
		compare := func() {
			prefix, limit, fuzzy := word(4), 1+random.IntN(1<<random.IntN(8)), random.IntN(2) == 0
			if random.IntN(8) == 0 {
				prefix = ""
			}
			command := []string{"FT.SUGGET", "k", prefix, "MAX", fmt.Sprint(limit), "WITHSCORES", "WITHPAYLOADS"}
			if fuzzy {
				command = append(command, "FUZZY")
			}
			var got []string
			for e := range slices.Chunk(c.Must(command...).Elems, 3) {
				var score float64
				_, _ = fmt.Sscan(e[1].Text(), &score) // a failure leaves a score that differs
				got = append(got, e[0].Text(), fmt.Sprint(score), string(e[2].Str))
			}
			if want := m.complete(prefix, fuzzy, limit); !slices.Equal(got, want) {
				t.Fatalf("seed %d, %d suggestions, %q:\n got %.20q\nwant %.20q", seed, len(m), command, got, want)
			}
		}
		remove := func(text string) {
			if _, was := m[text]; was != (c.Must("FT.SUGDEL", "k", text).Int == 1) {
				t.Fatalf("seed %d: FT.SUGDEL %q should find it: %t", seed, text, was)
			}
			delete(m, text)
		}
		for step := range steps {
			text, score := word(8), random.IntN(scores)-scores/4+1
			if random.IntN(8) == 0 {
				remove(text)
				continue
			}
			e, command := cmp.Or(m[text], &modelEntry{}), []string{"FT.SUGADD", "k", text, fmt.Sprint(score)}
			if m[text] = e; random.IntN(3) == 0 && scores > 1 {
				e.score, command = e.score+float32(score), append(command, "INCR")
			} else {
				e.score = float32(score)
			}
			if random.IntN(4) == 0 {
				e.payload = strings.Repeat("p", random.IntN(1<<random.IntN(12))) + fmt.Sprint(step)
				command = append(command, "PAYLOAD", e.payload)
			}
			if n := c.Must(command...).Int; n != int64(len(m)) {
				t.Fatalf("seed %d: %d suggestions, want %d", seed, n, len(m))
			}
			if step%80 == 0 {
				compare()
			}
		}
		left := slices.Sorted(maps.Keys(m))
		random.Shuffle(len(left), func(i, j int) { left[i], left[j] = left[j], left[i] })
		for i, text := range left {
			if remove(text); i%40 == 0 {
				compare()
			}
		}
		if c.Must("EXISTS", "k").Int != 0 {
			t.Errorf("seed %d: an empty dictionary is left", seed)
		}
	}
}
