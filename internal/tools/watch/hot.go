package watch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

const (
	// A look watches hotCommands commands, or all of hotWindow if they are fewer.
	hotCommands = 2000
	hotWindow   = 500 * time.Millisecond
	// hotUsesMin is how often a key has to be among hotCommands for that not to be chance.
	hotUsesMin = 3
	// hotKept is how much of what earlier looks have seen still counts after one more.
	hotKept = 0.8
	// hotRateMin is the uses per second below which a key is forgotten, and hotKeysMax how many are remembered.
	hotRateMin = 0.1
	hotKeysMax = 128
)

// A hotSample is a reply of SAMPLE HOT.
type hotSample struct {
	commands, seconds float64
	full              bool // it has ended before its time
	keys              map[hotKey]uses
}

type hotKey struct {
	database int64
	name     string // printable
}

type uses struct{ reads, writes float64 }

func (u uses) all() float64 { return u.reads + u.writes }

func (w *Watcher) sampleHot(first bool) (s hotSample, problem string) {
	window := hotWindow
	if first {
		window = firstInterval
	}
	v, problem := w.ask("SAMPLE HOT", fmt.Sprint(window.Milliseconds()), strconv.Itoa(hotCommands))
	s = hotSample{commands: amount(named(v, "commands")), seconds: amount(named(v, "microseconds")) / 1e6, keys: map[hotKey]uses{}}
	s.full = s.seconds < window.Seconds()
	for _, k := range named(v, "keys").Elems {
		s.keys[hotKey{element(k, 0).Int, keyName(element(k, 1).Text(), element(k, 2).Int)}] = uses{amount(element(k, 3)), amount(element(k, 4))}
	}
	return s, problem
}

// hotKeys are sums of uses per second over the looks, in which the recent ones weigh most.
type hotKeys struct {
	keys   map[hotKey]uses
	ranked []hotKey
	// commands is the same sum of all commands, and weight that of the number 1.
	commands, weight float64
}

// add takes in a sample of a server that runs so many commands a second.
func (h *hotKeys) add(s hotSample, commandRate float64) {
	perUse := share(1, s.seconds)
	if s.full && commandRate > 0 { // its moment may have been a burst
		perUse = share(commandRate, s.commands)
	}
	keys := map[hotKey]uses{}
	for k, u := range h.keys {
		keys[k] = uses{u.reads * hotKept, u.writes * hotKept}
	}
	for k, u := range s.keys {
		if !s.full || u.all() >= hotUsesMin {
			keys[k] = uses{keys[k].reads + u.reads*perUse, keys[k].writes + u.writes*perUse}
		}
	}
	h.commands, h.weight = h.commands*hotKept+s.commands*perUse, h.weight*hotKept+1
	maps.DeleteFunc(keys, func(_ hotKey, u uses) bool { return u.all()/h.weight < hotRateMin })
	h.keys, h.ranked = keys, slices.SortedFunc(maps.Keys(keys), func(a, b hotKey) int {
		return cmp.Or(cmp.Compare(keys[b].all(), keys[a].all()), cmp.Compare(a.name, b.name), cmp.Compare(a.database, b.database))
	})
	for len(h.ranked) > hotKeysMax {
		delete(keys, h.ranked[len(h.ranked)-1])
		h.ranked = h.ranked[:len(h.ranked)-1]
	}
}

func (h *hotKeys) panel(problem string) Panel {
	p := Panel{ID: "hot", Title: "Hot keys", Note: "sampled over the last seconds", Problem: problem, Empty: "No key stands out.",
		Columns: []Column{data("Key"), minor(numbers("DB")), bars("Accesses/s"), minor(numbers("Share")), minor(numbers("Writes"))}}
	if problem != "" {
		return p
	}
	for _, k := range h.ranked[:min(len(h.ranked), rowsMax)] {
		u := h.keys[k]
		p.add(Cell{Text: k.name}, plain(fmt.Sprint(k.database)), bar(rate(u.all()/h.weight), u.all()),
			plain(percent(min(100*share(u.all(), h.commands), 100))), plain(fmt.Sprintf("%.0f%%", 100*share(u.writes, u.all()))))
	}
	p.scaleBars()
	return p
}
