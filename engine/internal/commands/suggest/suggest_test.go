package suggest_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/engine/internal/commands/suggest"
	"hyperkv/internal/familykit"
	"hyperkv/internal/fingerprint"
	"hyperkv/internal/rdb"
	"hyperkv/internal/search/trierdb"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// The reference Redis has no search, so it judges none of these transcripts.
func TestTranscripts(t *testing.T) {
	serve := func(shards string) *familykit.Server {
		return familykit.Serve(t, map[string]string{"worker_threads": shards}, embedded.Families()...)
	}
	testkit.RunTranscripts(t, "testdata/*.txt", serve("1"), serve("64"))
}

// QUICK takes the arguments of FT.SUGGET, and answers whether that may run on an event loop.
var quickFamily = engine.Family{Name: "quick", Commands: []engine.Command{{
	Name: "QUICK", Arity: -3, Flags: engine.Read, Keys: engine.OneKey("RO"),
	Run: func(c *shard.Call) error {
		at := slices.IndexFunc(suggest.Family.Commands, func(row engine.Command) bool { return row.Name == "FT.SUGGET" })
		return c.Reply.Simple(fmt.Sprint(suggest.Family.Commands[at].Quick(c)))
	},
}}}

func newHandlers(t testing.TB) (*familykit.Handlers, *familykit.Client) {
	h := familykit.NewHandlers(t, familykit.Options{}, append(embedded.Families(), quickFamily)...)
	return h, h.Client(t)
}

func TestLimits(t *testing.T) {
	_, c := newHandlers(t)
	f := func(want string, command ...string) {
		t.Helper()
		testkit.Expect(t, c, want, command...)
	}
	longest := strings.Repeat("é", 255)
	f("(integer) 0", "FT.SUGADD", "k", longest+"e", "1")
	f("(integer) 0", "FT.SUGADD", "k", strings.Repeat("語", 171), "1")
	f("(integer) 0", "EXISTS", "k")
	f("(integer) 1", "FT.SUGADD", "k", longest, "1")
	if got := c.Must("FT.SUGGET", "k", strings.Repeat("É", 100), "FUZZY").Elems; len(got) != 1 || got[0].Text() != longest {
		t.Errorf("the longest prefix finds %v", got)
	}
	f("(error) Invalid query length", "FT.SUGGET", "k", strings.Repeat("é", 100)+"e")
	f("(error) Invalid query", "FT.SUGGET", "k", strings.Repeat("e", 101))
}

// payloadOf writes a dictionary as Redis does. Each entry is a text, a score and a payload.
func payloadOf(version int, entries ...trierdb.Suggestion) string {
	module, w := *trierdb.Module, rdb.NewPlainWriter(rdb.Version)
	module.Version = version
	m := w.Module(&module)
	m.Unsigned(uint64(len(entries)))
	for _, s := range entries {
		m.Text(append(s.Text, 0))
		if m.Double(float64(s.Score)); version >= 1 {
			m.Text(append(s.Payload, 0))
		}
		if version >= 2 {
			m.Unsigned(0)
		}
	}
	m.End()
	return string(w.Payload())
}

func TestPayloadsOfRedis(t *testing.T) {
	_, c := newHandlers(t)
	one := trierdb.Suggestion{Text: []byte("One"), Score: 2}
	two := trierdb.Suggestion{Text: []byte("two"), Score: 4, Payload: []byte("p\x00")}
	sum := func(payload string) fingerprint.Sum {
		p, err := rdb.OpenPayload([]byte(payload))
		if err != nil {
			t.Fatal(err)
		}
		s, err := fingerprint.Of(p, 0)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for version, payload := range []string{"(nil)", `"p\x00"`, `"p\x00"`} {
		theirs := payloadOf(version, two, trierdb.Suggestion{Text: []byte(strings.Repeat("x", 600))}, one)
		c.Must("RESTORE", "k", "0", theirs, "REPLACE")
		testkit.Expect(t, c, "1) \"two\"\n2) \"2\"\n3) "+payload+"\n4) \"One\"\n5) \"1\"\n6) (nil)", "FT.SUGGET", "k", "", "WITHSCORES", "WITHPAYLOADS")
		if sum(theirs) != sum(c.Must("DUMP", "k").Text()) {
			t.Errorf("version %d: a migration would find the copy different", version)
		}
	}
	if got, want := c.Must("DUMP", "k").Text(), payloadOf(1, one, two); got[:len(got)-10] != want[:len(want)-10] { // without the footers
		t.Errorf("DUMP is %q, want %q", got, want)
	}
	if sum(payloadOf(1, one)) == sum(payloadOf(1, trierdb.Suggestion{Text: one.Text, Score: 3})) {
		t.Error("a migration would miss another score")
	}
	testkit.Expect(t, c, "(error) ERR Bad data format", "RESTORE", "k", "0", payloadOf(3, one), "REPLACE")

	c.Must("RESTORE", "k", "0", payloadOf(1, trierdb.Suggestion{Text: one.Text, Score: float32(math.NaN())}), "REPLACE")
	testkit.Expect(t, c, "1) \"One\"\n2) \"0\"", "FT.SUGGET", "k", "o", "WITHSCORES")
	c.Must("RESTORE", "k", "0", payloadOf(1), "REPLACE")
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "k")
}

// restoreWords makes k a dictionary of random words, with few high scores.
func restoreWords(c *familykit.Client, count int) {
	random, entries := rand.New(rand.NewPCG(1, 2)), make([]trierdb.Suggestion, count)
	for i := range entries {
		for range 6 + random.IntN(20) {
			entries[i].Text = append(entries[i].Text, byte('a'+random.IntN(26)))
		}
		entries[i].Score = float32(random.ExpFloat64())
	}
	c.Must("RESTORE", "k", "0", payloadOf(1, entries...), "REPLACE")
}

func TestOnlyShortSearchesAreQuick(t *testing.T) {
	_, c := newHandlers(t)
	f := func(want string, args ...string) {
		t.Helper()
		testkit.Expect(t, c, want, append([]string{"QUICK", "k"}, args...)...)
	}
	f("true", "a")
	restoreWords(c, 1000)
	f("true", "", "FUZZY", "MAX", "1000")
	restoreWords(c, 300_000)
	f("true", "a")
	f("false", "")
	f("false", "abc", "FUZZY")
	f("false", "a", "MAX", "1000")
}

func BenchmarkMillionSuggestions(b *testing.B) {
	_, c := newHandlers(b)
	restoreWords(c, 1_000_000)
	b.Log(c.Must("MEMORY", "USAGE", "k").Int, "bytes")
	for _, line := range []string{`FT.SUGGET k ""`, "FT.SUGGET k m", "FT.SUGGET k mo", "FT.SUGGET k mon", "FT.SUGGET k m FUZZY", "FT.SUGGET k mo FUZZY",
		"FT.SUGGET k month FUZZY", "FT.SUGADD k month 1 INCR"} {
		words, _ := testkit.Split(line)
		b.Run(line, func(b *testing.B) {
			for b.Loop() {
				c.Must(words...)
			}
		})
	}
}
