package evict_test

import (
	"testing"

	"hyperkv/shard/evict"
)

const (
	minute = 60_000
	start  = 28_000_000 * minute
)

func settings(policy string) evict.Settings {
	return evict.Settings{Policy: evict.PolicyNamed(policy), Samples: 5, LogFactor: 10, DecayMillis: minute}
}

func chooserFor(s evict.Settings) (*evict.Rules, *evict.Chooser) {
	r := evict.NewRules().With(s, start)
	return r, evict.NewChooser(r, nil, 1, 1)
}

// The counters are those of the table in redis.conf, within what chance does to them there.
func TestFrequency(t *testing.T) {
	f := func(factor, uses, low, high int) {
		t.Helper()
		s := settings("allkeys-lfu")
		s.LogFactor = factor
		r, c := chooserFor(s)
		word := c.Admit(1, start)
		for range uses - 1 {
			word = c.Use(word, true, start)
		}
		if got := r.Frequency(word, start); got < low || got > high {
			t.Errorf("factor %d, %d uses: %d, want %d to %d", factor, uses, got, low, high)
		}
	}
	f(10, 1, 5, 5)
	f(10, 2, 6, 6)
	f(0, 100, 103, 105)
	f(0, 1000, 255, 255)
	f(1, 100, 18, 19)
	f(1, 1000, 48, 50)
	f(10, 100, 10, 10)
	f(10, 1000, 18, 20)
	f(10, 100_000, 140, 152)
	f(10, 1_000_000, 255, 255)
	f(100, 1_000_000, 140, 152)
}

func TestUsesFade(t *testing.T) {
	s := settings("allkeys-lfu")
	s.LogFactor = 0
	r, _ := chooserFor(s)
	word, _ := r.WordFor(evict.Usage{Idle: -1, Frequency: 12}, start) // 8 uses
	for minutes, want := range []int{12, 8, 6, 5, 4, 3, 2, 1, 0, 0} {
		if got := r.Frequency(word, start+int64(minutes)*minute); got != want {
			t.Errorf("after %d minutes: %d, want %d", minutes, got, want)
		}
	}
	s.DecayMillis = 0
	if got := r.With(s, start+minute).Frequency(word, start+1000*minute); got != 8 {
		t.Errorf("without decay from the first minute on: %d", got)
	}
}

func TestUsageComesBack(t *testing.T) {
	f := func(policy string, u evict.Usage) {
		t.Helper()
		r, _ := chooserFor(settings(policy))
		word, ok := r.WordFor(u, start)
		if got := r.Usage(word, start); !ok || got != u {
			t.Errorf("%s: %v, want %v", policy, got, u)
		}
	}
	for frequency := range 256 {
		f("allkeys-lfu", evict.Usage{Idle: -1, Frequency: frequency})
	}
	for _, idle := range []int64{1, 1001, 190*86400 + 1} {
		f("volatile-lru", evict.Usage{Idle: idle, Frequency: -1})
		f("allkeys-arc", evict.Usage{Idle: idle, Frequency: -1})
		f("allkeys-arc", evict.Usage{Idle: idle, Frequency: 6})
	}
}

// Idle times stay seconds while the clock is hurried, in bursts, for hours.
func TestIdleWhileHurried(t *testing.T) {
	r, c := chooserFor(settings("allkeys-lru"))
	const seconds = 10_000
	var words [seconds]uint32
	var arrived int64
	for second := range int64(seconds) {
		now := start + 1000*second
		for range second / 7 % 3 * 20 {
			arrived++
			c.Pace(arrived, 0, now)
		}
		words[second] = r.Word(now)
	}
	if ticks := (words[seconds-1] - words[0]) & 0xffffff; ticks < 10*seconds {
		t.Fatalf("only %d ticks", ticks)
	}
	for second, word := range words {
		want := int64(seconds - second)
		if got := r.Idle(word, start+1000*seconds); max(got-want, want-got) > want/10 {
			t.Fatalf("idle for %d s, want %d", got, want)
		}
	}
}

func TestAnotherPolicy(t *testing.T) {
	lru, _ := chooserFor(settings("allkeys-lru"))
	lfu := lru.With(settings("allkeys-lfu"), start)
	if got := lfu.Frequency(lru.Word(start), start); got != 0 {
		t.Errorf("a key that was never counted has %d", got)
	}
	const later = start + 24*60*minute
	hot, _ := lfu.WordFor(evict.Usage{Frequency: 255}, later)
	back := lfu.With(settings("allkeys-lru"), later)
	if got := back.Idle(lru.Word(start-minute), later); got != (24*60+1)*60 {
		t.Errorf("a key that was last used a minute before a day of LFU is idle for %d s", got)
	}
	if a, b, c := back.Idle(back.Word(later), later), back.Idle(hot, later), back.Idle(lfu.Word(later), later); a != 0 || a >= b || b >= c {
		t.Errorf("a new key, a hot and a cold one are idle for %d, %d and %d s", a, b, c)
	}
}

func TestTimeSetBack(t *testing.T) {
	r, _ := chooserFor(settings("allkeys-lru"))
	if got := r.Idle(r.Word(start), start-60*minute); got != 0 {
		t.Errorf("idle for %d s", got)
	}
}
