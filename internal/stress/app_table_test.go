//go:build linux

package stress

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// keysPerGroup is so low that most commands meet a key that exists.
const keysPerGroup = 3

// table sends any command of the server's table that has a key, with random options, to a few keys. It cannot know what they should
// hold, only that each copy, restart and restore has the same.
type table struct {
	*workload
	grammars atomic.Pointer[[]testkit.Grammar]
	// digests are those of the first check, by key. Owned by the story's goroutine.
	digests map[string]string
}

func newTable(l *workload) application {
	l.itemBytes, l.takesNoRoom, l.prefix = 1, true, "table:{table}"
	t := &table{workload: l}
	return application{step: t.step, check: t.check, unexported: t.unexported}
}

// Do implements testkit.Doer.
func (c *connection) Do(words ...string) (resp.Value, error) {
	r := c.do(words...)
	return r.Value, r.err
}

// isDrawn leaves out what blocks, leaves the database or the server, or is for operators and other servers.
func isDrawn(g testkit.Grammar) bool {
	isExcluded := func(category string) bool {
		return strings.Contains("@admin @dangerous @blocking @transaction @scripting @pubsub", category)
	}
	return g.HasKey && !slices.ContainsFunc(g.Categories, isExcluded) && !slices.Contains([]string{"MOVE", "COPY"}, g.Name()) &&
		!strings.HasSuffix(g.Name(), ".WRITE")
}

func (t *table) step(k *worker) error {
	if t.grammars.Load() == nil {
		all, err := testkit.Grammars(k.connection)
		if err != nil {
			return err
		}
		t.grammars.Store(new(slices.DeleteFunc(all, func(g testkit.Grammar) bool { return !isDrawn(g) })))
	}
	grammars, commands := *t.grammars.Load(), make([]command, 50)
	for i := range commands {
		g := grammars[k.rand.IntN(len(grammars))]
		commands[i] = g.Draw(k.rand, func(name, kind string) string {
			if kind != "key" {
				return tableValue(k.rand, name, kind)
			} else if g.Group == "generic" || k.rand.IntN(50) == 0 {
				return t.keyOf(grammars[k.rand.IntN(len(grammars))], k.rand.IntN(keysPerGroup))
			}
			return t.keyOf(g, k.rand.IntN(keysPerGroup))
		})
	}
	replies, _ := k.write(commands...)
	time.Sleep(5 * time.Millisecond) // which bounds the values
	return firstError(slices.DeleteFunc(replies, reply.isRefusal))
}

func (t *table) keyOf(g testkit.Grammar, number int) string { return t.prefix + g.Group + itoa(number) }

func (t *table) keys() (keys []string) {
	if grammars := t.grammars.Load(); grammars != nil {
		for _, g := range *grammars {
			for number := range keysPerGroup {
				keys = append(keys, t.keyOf(g, number))
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// tableValue is small, and as a TTL outlives the story.
func tableValue(random *rand.Rand, name, kind string) string {
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	switch {
	case kind == "unix-time" && strings.Contains(name, "milli"):
		return "4000000000000"
	case kind == "unix-time":
		return "4000000000"
	case strings.Contains(name, "seconds") || strings.Contains(name, "ttl"):
		return "100000000"
	case kind == "integer":
		return pick("0", "1", "2", "7", "100", "-1")
	case kind == "double":
		return pick("0", "0.01", "0.5", "3", "-2")
	case name == "path":
		return pick("$", "$.a", "$.b", "$..a", "$.b[0]")
	case name == "group" || name == "consumer":
		return pick("a", "b")
	case name == "id":
		return pick("*", ">", "0", "$")
	}
	return pick("a", "b", "1", "2", "0", "-", "+", `{"a":1,"b":[2,"c"]}`, `"`+strings.Repeat("long", 40)+`"`)
}

func (t *table) check(c *connection) error {
	if t.mayBeEvicted() || t.world.mayHaveEvicted(true) {
		return nil
	}
	digests := map[string]string{}
	for _, key := range t.keys() {
		replies := c.pipeline(command{"EXISTS", key}, command{"DEBUG", "DIGEST-VALUE", key}) // DEBUG would answer during a load too
		if err := firstError(replies); err != nil {
			return err
		}
		digests[key] = fmt.Sprint(replies[1].Value)
	}
	if t.digests == nil {
		t.digests = digests
	}
	for key, digest := range digests {
		if digest != t.digests[key] && !slices.Contains(c.server.incompleteKeys, key) {
			t.world.report(copiesDiffer, "%s, a %v, differs at %v", key, c.do("TYPE", key), c.server)
		}
	}
	return nil
}

// plainStream has the fields of XINFO STREAM FULL that tell of idempotent IDs and released entries, for a stream without either.
var plainStream = map[string]int64{"idmp-duration": 100, "idmp-maxsize": 100, "pids-tracked": 0, "iids-added": 0, "iids-duplicates": 0, "nacked-count": 0}

func isPlainStream(info resp.Value) bool {
	for i, element := range info.Elems {
		plain, isField := plainStream[string(element.Str)]
		if isField && info.Elems[i+1].Int != plain || !isPlainStream(element) {
			return false
		}
	}
	return true
}

func (t *table) unexported(c *connection) (keys []string, _ error) {
	for _, key := range t.keys() { // RENAME can put a stream under any of them
		replies := c.pipeline(command{"TYPE", key}, command{"XINFO", "STREAM", key, "FULL", "COUNT", "1"})
		if replies[0].Text() != "stream" {
			replies = replies[:1]
		}
		if err := firstError(replies); err != nil {
			return nil, err
		}
		if len(replies) > 1 && !isPlainStream(replies[1].Value) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}
