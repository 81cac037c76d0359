//go:build linux

package stress

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// An entry is one thing that a story may have. Its name is unique among all lists.
type entry struct {
	name string
	// traits are more names that the entry answers to.
	traits string
	// needs are conditions that must all hold, each like "lmdb|rocksdb" or "!sites".
	needs string
	// favours are entries of later lists that press on this one, and so are drawn more often with it.
	favours string
	// weight is 1 unless set.
	weight float64

	flags  string
	number int
	start  func(*workload) application
	// trigger returns when a server is in some state.
	trigger func(*world, *server)
	// begin starts an event, and returns what ends the event, or nil.
	begin func(*world, *server) (end func())
}

func (e *entry) is(name string) bool {
	return e.name == name || slices.Contains(strings.Fields(e.traits), name)
}

// A list gives each story from least to most of its entries. If a story has exactly one, the first is the default.
type list struct {
	name        string
	least, most int
	entries     []*entry
}

func (l *list) hasDefault() bool { return l.least == 1 && l.most == 1 }

// A choice is an entry in a story. An event also has the number of a server, and the seconds of the load at which it begins and ends.
type choice struct {
	*entry
	list                 *list
	server, begins, ends int
}

// A story is immutable once drawn or parsed.
type story struct {
	seed    uint64
	choices []choice
}

// has reports whether conditions hold, which are written as entry.needs.
func (s story) has(conditions string) bool {
	holds := func(word string) bool {
		name, isNegated := strings.CutPrefix(word, "!")
		return slices.ContainsFunc(s.choices, func(c choice) bool { return c.is(name) }) != isNegated
	}
	for _, condition := range strings.Fields(conditions) {
		if !slices.ContainsFunc(strings.Split(condition, "|"), holds) {
			return false
		}
	}
	return true
}

func (s story) of(listName string) []choice {
	return slices.DeleteFunc(slices.Clone(s.choices), func(c choice) bool { return c.list.name != listName })
}

func (s story) number(listName string) int { return s.of(listName)[0].number }

func (s story) memoryBytes() int64 { return int64(s.number("max_memory")) }
func (s story) quotaBytes() int64  { return s.memoryBytes() * 3 / 4 }

func (s story) with(c choice) story { return story{s.seed, append(slices.Clone(s.choices), c)} }

func (s story) without(i int) story {
	return story{s.seed, slices.Delete(slices.Clone(s.choices), i, i+1)}
}

// conflict names an entry whose needs the other entries do not meet.
func (s story) conflict() error {
	for i, c := range s.choices {
		if !s.without(i).has(c.needs) {
			return fmt.Errorf("%s needs %s", c.name, c.needs)
		}
	}
	return nil
}

// String leaves out the defaults.
func (s story) String() string {
	var text strings.Builder
	fmt.Fprint(&text, "seed=", s.seed)
	for _, l := range lists {
		separator := " " + l.name + "="
		for _, c := range s.of(l.name) {
			if l.hasDefault() && c.entry == l.entries[0] {
				continue
			}
			text.WriteString(separator + c.name)
			if separator = ","; c.begin != nil {
				fmt.Fprintf(&text, "@%d:%d-%d", c.server, c.begins, c.ends)
			}
		}
	}
	return text.String()
}

func parseStory(text string) (s story, err error) {
	for _, word := range strings.Fields(text) {
		name, values, _ := strings.Cut(word, "=")
		if name == "seed" {
			if s.seed, err = strconv.ParseUint(values, 10, 64); err != nil {
				return s, err
			}
			continue
		}
		at := slices.IndexFunc(lists, func(l *list) bool { return l.name == name })
		if at < 0 {
			return s, fmt.Errorf("there is no list %q", name)
		}
		for value := range strings.SplitSeq(values, ",") {
			c, err := lists[at].parse(value)
			if err != nil {
				return s, err
			}
			s = s.with(c)
		}
	}
	for _, l := range lists {
		switch count := len(s.of(l.name)); {
		case l.hasDefault() && count == 0:
			s = s.with(choice{entry: l.entries[0], list: l})
		case l.hasDefault() && count > 1:
			return s, fmt.Errorf("a story has only one %s", l.name)
		case l.name == "apps" && count == 0:
			return s, fmt.Errorf("a story needs %s", l.name)
		}
	}
	return s, s.conflict()
}

func (l *list) parse(text string) (choice, error) {
	name, timing, _ := strings.Cut(text, "@")
	at := slices.IndexFunc(l.entries, func(e *entry) bool { return e.name == name })
	if at < 0 {
		return choice{}, fmt.Errorf("the list %s has no entry %q", l.name, name)
	}
	c := choice{entry: l.entries[at], list: l}
	if c.begin != nil {
		if _, err := fmt.Sscanf(timing, "%d:%d-%d", &c.server, &c.begins, &c.ends); err != nil || min(c.server, c.begins, c.ends-c.begins) < 0 {
			return c, fmt.Errorf("%q is not written as event@server:begin-end", text)
		}
	}
	return c, nil
}

// shrink drops one entry after the other, and keeps each shorter story that still fails.
func shrink(s story, fails func(story) bool) story {
	for _, c := range slices.Backward(s.choices) {
		shorter, err := parseStory(s.without(slices.Index(s.choices, c)).String())
		if err == nil && shorter.String() != s.String() && fails(shorter) {
			s = shorter
		}
	}
	return s
}
