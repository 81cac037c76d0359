package lexicon

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func textsOf(pairs []Pair) (texts []string) {
	for _, p := range pairs {
		texts = append(texts, fmt.Sprintf("%q %q", p.Key, p.Value))
	}
	slices.Sort(texts)
	return texts
}

func TestSetAgainstAMap(t *testing.T) {
	random, model := rand.New(rand.NewPCG(1, 2)), map[string]Pair{}
	var s Set
	for step := range 80 {
		pairs := make([]Pair, random.IntN(20))
		for i := range pairs {
			pairs[i] = Pair{fmt.Append(nil, random.IntN(90)), []byte(strings.Repeat("\x00", 70*random.IntN(3)))}
		}
		old, before, removes := s, textsOf(slices.Collect(s.All())), random.IntN(3) == 0
		var news []Pair
		for _, p := range pairs {
			text := textsOf([]Pair{p})[0]
			if _, has := model[text]; removes {
				delete(model, text)
			} else if !has {
				model[text], news = p, append(news, p)
			}
		}
		if removes {
			s = s.Without(pairs)
		} else {
			s, _ = s.With(pairs)
		}
		if !slices.Equal(textsOf(slices.Collect(s.All())), slices.Sorted(maps.Keys(model))) || s.Len() != len(model) || !slices.Equal(textsOf(slices.Collect(old.All())), before) {
			t.Fatalf("step %d: the set differs from the model, or the old set has changed", step)
		}
		if added, hasOnlyGrown := s.Since(old); hasOnlyGrown != (s.Len() >= old.Len()) || !slices.Equal(textsOf(added), textsOf(news)) || s.Equal(old) != (s.Len() == old.Len()) {
			t.Fatalf("step %d: %q are new, %t", step, added, hasOnlyGrown)
		}
		if again, err := (Set{}).WithPages(maps.Collect(s.Pages())); err != nil || !again.Equal(s) || again.MemoryBytes() != s.MemoryBytes() {
			t.Fatalf("step %d: the pages do not give the set: %v", step, err)
		}
	}
	for _, group := range s.Groups() {
		if values := s.Values(group[0]); fmt.Sprint(values) != fmt.Sprint(group[1:]) {
			t.Errorf("%q has %q and %q", group[0], values, group[1:])
		}
	}
}

func TestSetIsBounded(t *testing.T) {
	long := make([]byte, BytesMax/2)
	s, err := Set{}.With([]Pair{{Key: long}})
	if _, more := s.With([]Pair{{Value: long}}); err != nil || more != ErrTooLarge {
		t.Error(err, more)
	}
}

func FuzzPage(f *testing.F) {
	f.Add(pageOf([]byte("g")), []byte("\x01g\x01a\x01g\x01b"))
	f.Fuzz(func(t *testing.T, number int, stored []byte) {
		s, err := Set{}.WithPages(map[int][]byte{number: stored})
		if again, _ := (Set{}).With(slices.Collect(s.All())); err == nil && !again.Equal(s) {
			t.Errorf("%q has another form too", stored)
		}
	})
}
