package json_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/engine/internal/commands/json"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func serve(t *testing.T, settings ...string) *familykit.Server {
	all := map[string]string{"enable_debug_command": "yes"}
	for pair := range slices.Chunk(settings, 2) {
		all[pair[0]] = pair[1]
	}
	return familykit.Serve(t, all, embedded.Families()...)
}

// The reference Redis has no JSON, so it judges none of these transcripts.
func TestTranscripts(t *testing.T) {
	testkit.RunTranscripts(t, "testdata/*.txt", serve(t, "worker_threads", "1"), serve(t, "worker_threads", "3"))
}

func newHandlers(t *testing.T) (*familykit.Handlers, *familykit.Client) {
	h := familykit.NewHandlers(t, familykit.Options{Record: true}, embedded.Families()...)
	return h, h.Client(t)
}

func TestEffectsAndEvents(t *testing.T) {
	h, c := newHandlers(t)
	// f runs a command, whose effects are the command itself unless others are given.
	f := func(line, event string, effects ...string) {
		t.Helper()
		c.Line(line)
		if effects == nil && event != "" {
			effects = []string{line}
		}
		for i, effect := range effects {
			words, _ := testkit.Split(effect)
			effects[i] = testkit.Quote(words...)
		}
		told := h.Take()
		events := slices.DeleteFunc(told.Events, func(e string) bool { return e[0] != 'd' })
		if strings.Join(events, ", ") != event || !slices.Equal(told.Effects, effects) {
			t.Errorf("%s: events %q, effects %q", line, events, told.Effects)
		}
	}
	f(`JSON.SET k $ '{"a":[1,2,3],"b":true,"s":"","q\"":2}'`, "d json.set k")
	f("JSON.SET k $.b 1 NX", "")
	f("JSON.TOGGLE k $..*", "d json.toggle k")
	f("JSON.TOGGLE k $.a", "")
	f(`JSON.STRAPPEND k $.s '"x"'`, "d json.strappend k")
	f("JSON.NUMINCRBY k $.a[0] 1", "d json.numincrby k")
	f("JSON.NUMMULTBY k $.a[*] 4000000000000000000", "") // the last product overflows
	f("JSON.NUMPOWBY k $.* 0.5", "d json.numpowby k", `JSON.SET k '$["q\""]' 1.4142135623730951`)
	f("JSON.ARRAPPEND k $.a 4", "d json.arrappend k")
	f("JSON.ARRINSERT k $.a 0 4", "d json.arrinsert k")
	f("JSON.ARRPOP k $.a", "d json.arrpop k")
	c.Must("HELLO", "3")
	f("JSON.ARRPOP k FORMAT EXPAND $.a 1", "d json.arrpop k", "JSON.ARRPOP k $.a 1")
	f("JSON.ARRTRIM k $.a 1 2", "d json.arrtrim k")
	f("JSON.MERGE k $.b 1", "d json.merge k")
	f("JSON.MSET k $.x.y 1 k $.x 2 l $ 3", "d json.mset k, d json.mset l", "JSON.MSET k $.x 2", "JSON.MSET l $ 3")
	f("JSON.CLEAR k $.a", "d json.clear k")
	f("JSON.CLEAR k $.a", "")
	f("JSON.FORGET k $.none", "")
	f("JSON.FORGET k", "d json.del k")
}

func TestASkippedMatchIsNotOK(t *testing.T) {
	_, c := newHandlers(t)
	deep := strings.Repeat("[", 126) + strings.Repeat("]", 126)
	for _, command := range []string{"JSON.SET", "JSON.MSET", "JSON.MERGE"} {
		c.Must("JSON.SET", "k", "$", `{"a":1,"b":{"a":2}}`)
		testkit.Expect(t, c, "(nil)", command, "k", "$..a", deep)
		testkit.Expect(t, c, `"[`+deep+`,2]"`, "JSON.GET", "k", "$..a")
	}
}

func TestLimitsRefuseAndChangeNothing(t *testing.T) {
	_, c := newHandlers(t)
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	document := `{"deep":` + nested(100) + `,"wide":[` + strings.Repeat(`"",`, 5000) + `[]]}`
	c.Must("JSON.SET", "k", "$", document)
	long, innermost := `"`+strings.Repeat("x", 20_000)+`"`, "$.deep"+strings.Repeat("[0]", 99)
	f := func(want string, command ...string) {
		t.Helper()
		if got := testkit.Ask(t, c, command...); !strings.Contains(got, want) || c.Must("JSON.GET", "k").Text() != document {
			t.Errorf("%.40q: %.100s, want %s and no change", command, got, want)
		}
	}
	f("ERR the path would copy the value", "JSON.SET", "k", "$.wide[*]", long)
	f("ERR the path would copy the value", "JSON.STRAPPEND", "k", "$.wide[*]", long)
	f("ERR the path would copy the value", "JSON.MERGE", "k", "$.wide[*]", long)
	f("ERR the path would copy the value", "JSON.MSET", "k", "$.wide[:2000]", long, "k", "$.wide[2000:4000]", long)
	f("ERR the path needs too many steps", "JSON.DEL", "k", "$..*..*..*..*..*..*")
	f("ERR the path needs too many steps", slices.Concat([]string{"JSON.MGET"}, slices.Repeat([]string{"k"}, 100), []string{"$..*..*..*.none"})...)
	f("ERR the path needs too many steps", slices.Concat([]string{"JSON.MSET"}, slices.Repeat([]string{"k", "$.wide[*]", "1"}, 200))...)
	f("ERR the reply would be too large", slices.Concat([]string{"JSON.MGET"}, slices.Repeat([]string{"k"}, 5000), []string{"$"})...)
	f("ERR the reply would be too large", "JSON.GET", "k", "INDENT", long)
	f("ERR recursion limit exceeded", "JSON.ARRAPPEND", "k", "$..*", nested(27))
	f("(nil)", "JSON.SET", "k", innermost, nested(28))
	f("(nil)", "JSON.MERGE", "k", innermost, nested(28))
	c.Must("JSON.SET", "k", innermost, nested(27))
	c.Must("RESTORE", "deepest", "0", c.Must("DUMP", "k").Text())
}

const profile = `{"id":48213,"name":"Ada Lovelace","email":"ada@example.org","active":true,"score":97.5,"tags":["math","poetry"],` +
	`"address":{"city":"London","street":"St James Square","zip":"SW1Y 4JH"},"visits":1815120}`

func TestMemory(t *testing.T) {
	c := serve(t).Dial(t)
	var floats []string
	for i := range 768 {
		floats = append(floats, fmt.Sprint(float32(i+1)/7919))
	}
	for document, bytesMax := range map[string]int64{profile: 230, `{"id":1,"embedding":[` + strings.Join(floats, ",") + "]}": 3500} {
		for i := range 1000 { // so that the key has its usual share of the index
			testkit.Must(t, c, "JSON.SET", fmt.Sprint("profile:48", i), "$", document)
		}
		bytes := testkit.Must(t, c, "MEMORY", "USAGE", "profile:48213").Int
		if t.Logf("a text of %d bytes takes %d", len(document), bytes); bytes > bytesMax {
			t.Errorf("that is more than %d", bytesMax)
		}
	}
}

func TestOneMemberNeedsNoAllocation(t *testing.T) {
	if testkit.RaceEnabled {
		t.Skip("under the race detector, a sync.Pool drops what it is given")
	}
	c := familykit.NewHandlers(t, familykit.Options{}, embedded.Families()...).Client(t)
	c.Must("JSON.SET", "k", "$", profile)
	for _, line := range []string{"JSON.GET k $.address.city", `JSON.SET k $.name '"Ada"'`, "JSON.NUMINCRBY k $.visits 1"} {
		if n := c.Allocations(line); n >= 1 {
			t.Errorf("%s: %v allocations", line, n)
		}
	}
}

// A command that fails changes nothing, and whatever a command leaves can be saved and loaded. Arguments are lines.
func FuzzCommands(f *testing.F) {
	for i, seed := range []string{
		"$..a\n{\"a\":null,\"b\":[1]}", "$..*\n-1\n2", ".a[0,0]\n1e308", "$.b[?@>1]\n0\n\"x\"", "FORMAT\nEXPAND\n$..*\n1", "$.n\n[0.1]\nFPHA\nFP16\nNX", "$[*,*]",
	} {
		for command := i % 2; command < len(json.Family.Commands); command += 2 {
			f.Add(uint8(command), i%3 == 0, seed)
		}
	}
	const small = `{"a":[1,[2.5,true],{"a":"s"}],"b":[0.1,0.2,0.3,0.4,0.5,0.6,0.7,1.8],"c":{"a":{"a":[]}},"n":9223372036854775807}`
	large := `{"long":"` + strings.Repeat("x", 33_000) + `","d":[` + strings.Repeat(small+",", 60) + "1]," + small[1:]
	c := familykit.NewHandlers(f, familykit.Options{}, embedded.Families()...).Client(f)
	f.Fuzz(func(t *testing.T, command uint8, isLarge bool, lines string) {
		do := func(args ...string) resp.Value {
			v, err := c.Do(args...)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
		before := map[bool]string{false: small, true: large}[isLarge]
		do("JSON.SET", "k", "$", before)
		reply := do(append([]string{json.Family.Commands[int(command)%len(json.Family.Commands)].Name, "k"}, strings.Split(lines, "\n")...)...)
		after := do("JSON.GET", "k")
		if reply.Err() != nil && after.Text() != before {
			t.Fatalf("%v, and the document has changed", reply)
		}
		if !after.Null && (do("RESTORE", "copy", "0", do("DUMP", "k").Text(), "REPLACE").Err() != nil || do("JSON.GET", "copy").Text() != after.Text()) {
			t.Fatalf("%.200s does not survive DUMP", after.Text())
		}
	})
}

func TestDigestIgnoresOrderAndForm(t *testing.T) {
	c := serve(t).Dial(t)
	digest := func(document string, edits ...string) string {
		testkit.Must(t, c, "JSON.SET", "k", "$", document)
		for _, path := range edits {
			testkit.Must(t, c, "JSON.DEL", "k", path)
		}
		return testkit.Ask(t, c, "DEBUG", "DIGEST-VALUE", "k")
	}
	want := digest(`{"a":[1,0.5],"b":"x"}`)
	if digest(`{"b":"x","a":[1,5e-1]}`) != want || digest(`{"b":"x","long":"`+strings.Repeat("x", 40_000)+`","a":[1,0.50]}`, "$.long") != want {
		t.Error("equal documents have different digests")
	}
	for _, other := range []string{`{"a":[0.5,1],"b":"x"}`, `{"a":[1.0,0.5],"b":"x"}`, `{"b":[1,0.5],"a":"x"}`, `{"a":[[1],0.5],"b":"x"}`} {
		if digest(other) == want {
			t.Errorf("%s has the same digest", other)
		}
	}
}
