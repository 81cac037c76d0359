//go:build linux

package stress

import (
	"io"
	"log"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/resp"
	"hyperkv/shard/object"
)

// The tests here check the stress test itself, and start no server.

func mustParse(t *testing.T, text string) story {
	t.Helper()
	s, err := parseStory(text)
	if err != nil {
		t.Fatal(text, ": ", err)
	}
	return s
}

func hasEntry(name string) bool {
	return slices.ContainsFunc(lists, func(l *list) bool {
		return slices.ContainsFunc(l.entries, func(e *entry) bool { return e.is(name) })
	})
}

func manualPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachEntryIsDrawnAndEachStoryCanBeReplayed(t *testing.T) {
	g, again, drawn := newGenerator(1), newGenerator(1), map[*entry]bool{}
	for range 300 {
		s, _ := g.next("")
		if same, _ := again.next(""); same.String() != s.String() {
			t.Fatalf("one seed draws %v and %v", s, same)
		}
		parsed := mustParse(t, s.String())
		for _, l := range lists {
			if !slices.Equal(parsed.of(l.name), s.of(l.name)) {
				t.Fatalf("%v is read as %v", s, parsed)
			}
		}
		for _, c := range s.choices {
			drawn[c.entry] = true
		}
	}
	for _, l := range lists {
		for _, e := range l.entries {
			if !drawn[e] {
				t.Errorf("%s is never drawn", e.name)
			}
		}
	}
}

func TestWrongStoriesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "needs apps",
		"apps=queue colour=red":            `no list "colour"`,
		"apps=cue":                         `no entry "cue"`,
		"apps=queue setup=single,cluster":  "only one setup",
		"apps=queue events=kill":           "event@server:begin-end",
		"apps=queue events=kill@0:5-4":     "event@server:begin-end",
		"apps=queue events=add-node@0:1-2": "add-node needs nodes !followed",
	} {
		if _, err := parseStory(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestShrinkKeepsOnlyWhatFails(t *testing.T) {
	s := mustParse(t, "seed=7 setup=cluster backend=lmdb shards=64 apps=bank,queue events=kill@0:1-2,drain@1:3-4 then=refill")
	const want = "seed=7 setup=cluster apps=queue events=drain@1:3-4"
	if got := shrink(s, func(s story) bool { return s.has("queue drain") }); got.String() != want {
		t.Errorf("%v, want %s", got, want)
	}
}

func TestEachTypeAndPolicyHasAnEntry(t *testing.T) {
	names := regexp.MustCompile(`\b(allkeys|volatile)-[a-z]+`).FindAllString(manualPage(t, "configuration.md"), -1)
	if len(names) == 0 {
		t.Error("the manual names no policy")
	}
	for _, each := range object.Types() {
		names = append(names, each.Layout().Name)
	}
	for _, name := range names {
		if !hasEntry(name) {
			t.Errorf("no story has %s", name)
		}
	}
}

// A misspelt condition would silently switch a check off.
func TestConditionsNameEntries(t *testing.T) {
	var conditions []string
	for _, e := range exceptions {
		conditions = append(conditions, e.in)
	}
	for _, fault := range knownFaults {
		conditions = append(conditions, fault.in)
	}
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`(?:\.has\(|needs: |favours: )"([^"]*)"`).FindAllStringSubmatch(string(source), -1) {
			conditions = append(conditions, match[1])
		}
	}
	for _, name := range strings.FieldsFunc(strings.Join(conditions, " "), func(r rune) bool { return strings.ContainsRune(" |!", r) }) {
		if !hasEntry(name) {
			t.Errorf("no entry answers to %q", name)
		}
	}
}

func TestExceptionsCiteTheManual(t *testing.T) {
	for _, e := range exceptions {
		if !strings.Contains(manualPage(t, e.page), e.sentence) {
			t.Errorf("%s does not say %q", e.page, e.sentence)
		}
	}
}

func TestEachKnownFaultHasAWitnessAndACeiling(t *testing.T) {
	for _, fault := range knownFaults {
		w := &world{story: mustParse(t, fault.witness), history: log.New(io.Discard, "", 0), restedAt: 1}
		for _, c := range w.of("apps") {
			w.addWorkload(c)
			l := w.workloads[len(w.workloads)-1]
			l.noteAdded(l.newItems(1)[0], write{1, 1, 1})
		}
		// The finding of a known fault hides no later one of the same symptom.
		w.reportAmount(fault.symptom, fault.ceiling(w), "%s", fault.seen)
		w.reportAmount(fault.symptom, fault.ceiling(w)+1, "%s", fault.seen)
		if len(w.findings) != 2 || w.findings[0].fault != fault || w.findings[1].fault != nil {
			t.Errorf("%s: at and above the ceiling, its witness has %v", fault.cause, w.findings)
		}
	}
}

func TestWitnessMustShowItsOwnFault(t *testing.T) {
	fault, other := new(knownFault), new(knownFault)
	for firstShown, want := range map[int]bool{1: true, witnessPlaysMax: true, witnessPlaysMax + 1: false} {
		plays := 0
		isShown := fault.isShownBy(func() []finding {
			if plays++; plays < firstShown {
				return []finding{{fault: other}, {}}
			}
			return []finding{{fault: fault}}
		})
		if isShown != want || plays != min(firstShown, witnessPlaysMax) {
			t.Errorf("a fault that play %d has: shown is %v after %d plays", firstShown, isShown, plays)
		}
	}
}

func TestRefusedItemIsNotAcknowledged(t *testing.T) {
	for frame, isRefused := range map[string]bool{"*1\r\n:1\r\n": false, "*0\r\n": false, "*2\r\n:1\r\n-OOM no room\r\n": true} {
		value, _, err := resp.ReadValue([]byte(frame))
		if err != nil {
			t.Fatal(err)
		}
		if r := (reply{Value: value}).withItemRefusal(); (r.err != nil) != isRefused || r.saysFull() != isRefused {
			t.Errorf("%q is taken for %v", frame, r)
		}
	}
}

func TestRefusalNeedsACause(t *testing.T) {
	f := func(text, refusal string, isHalfFull bool, want ...symptom) {
		t.Helper()
		w := &world{story: mustParse(t, "apps=queue "+text), history: log.New(io.Discard, "", 0)}
		w.addWorkload(w.of("apps")[0])
		if w.disturbedAt.Store(new(time.Time)); isHalfFull {
			w.halfFullAt.Store(new(time.Now()))
		}
		k := &worker{connection: &connection{server: &server{}}, workload: w.workloads[0], refusedSince: map[string]time.Time{"SET": time.Now().Add(-time.Minute)}}
		value := resp.Value{Kind: resp.KindError, Str: []byte(refusal)}
		k.judgeRefusal("SET", reply{value, value.Err()})
		if !slices.EqualFunc(w.findings, want, func(f finding, s symptom) bool { return f.symptom == s }) {
			t.Errorf("%s in %q: %v, want %v", refusal, text, w.findings, want)
		}
	}
	f("", "OOM command not allowed", false, falseRefusal)
	f("", "OOM command not allowed", true)
	f("", "MISCONF no space", true, falseRefusal)
	f("disk=advised", "MISCONF no space", false)
	f("", "ERR syntax error", false)
}

func TestJudge(t *testing.T) {
	f := func(text string, it item, isFound bool, happens func(*world), want ...symptom) {
		t.Helper()
		w := &world{story: mustParse(t, "apps=queue "+text), history: log.New(io.Discard, "", 0)}
		w.addWorkload(w.of("apps")[0])
		w.clock.Store(20)
		happens(w)
		l := w.workloads[0]
		l.items = []item{it}
		l.judge(&server{}, l.sample(math.MaxInt), map[int]bool{0: isFound})
		if !slices.EqualFunc(w.findings, want, func(f finding, s symptom) bool { return f.symptom == s }) {
			t.Errorf("%v, want %v", w.findings, want)
		}
	}
	added := item{added: write{1, 2, 3}}
	removed := item{added: added.added, removed: write{1, 12, 13}}
	nothing, fills := func(*world) {}, func(w *world) { w.wasFull.Store(true) }
	loses := func(number int, from tick) func(*world) {
		return func(w *world) { w.doubt(unreplicated, &site{number: number}, from)() }
	}
	f("", added, true, nothing)
	f("", added, false, nothing, vanished)
	f("", item{added: write{1, 2, 0}}, false, nothing)
	f("", added, false, func(w *world) { w.workloads[0].noteUnnamedRemoval() })
	f("", added, false, fills, vanished)
	f("policy=allkeys-lru", added, false, fills)
	f("policy=allkeys-lru", added, false, nothing, vanished)
	f("policy=volatile-lru", added, false, fills, vanished)
	f("policy=allkeys-lru backend=lmdb", added, false, fills, vanished)
	f("", added, false, loses(1, 0))
	f("", added, false, loses(1, 10), vanished)
	f("", added, false, loses(2, 0), vanished)
	f("", removed, false, nothing)
	f("", removed, true, nothing, returned)
	f("", removed, true, loses(1, 10))
	f("", added, true, func(w *world) { w.noteFlush(write{1, 5, 6}) }, returned)
	removed.isTakenTwice = true
	f("", removed, false, nothing, deliveredTwice)
	f("setup=two-sites", removed, false, nothing)
}
