package merging

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// padding makes a document take the large form, and the arrays and objects that have it get chunks of their own.
var padding = `"` + strings.Repeat("padding", 5000) + `"`

// showDocument is the text of a value with its members sorted, and without those named pad.
func (s *site) showDocument(key, path string) string {
	text := s.ask("JSON.GET", key, path)
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return text
	}
	sorted, _ := json.Marshal(value) // which it has just decoded
	return strings.NewReplacer(`,"pad":`+padding, "", `"pad":`+padding+",", "", `"pad":`+padding, "").Replace(string(sorted))
}

const documentOfVectors = `{"b":true,"l":[7,{"q":1PAD}],"n":10,"o":{"k":0PAD},"s":"a"}`

// documentVectors begin with k as documentOfVectors at all sites. "is" is followed by a path and what all sites show there.
var documentVectors = []struct{ name, steps string }{
	{"different paths", `1 JSON.SET k $.x 1; 2 JSON.SET k $.o.y 2; 3 JSON.DEL k $.l; k = {"b":true,"n":10,"o":{"k":0,"y":2},"s":"a","x":1}`},
	{"MERGE notes each member", `1 JSON.MERGE k $ {"o":{"a":1},"s":null}; 2 JSON.MERGE k $ {"o":{"b":2,"k":null}}; is .o {"a":1,"b":2}; is $.s []`},
	{"MSET", `1 JSON.MSET k $.l [1] k $.l[0] 2 l $ {"a":1}; 2 JSON.SET k $.y 3; is $["l","y"] [[2],3]; l = {"a":1}`},

	{"SET of one path", `1 JSON.SET k $.o {"a":1}; 2 JSON.SET k $.o {"b":2}; is .o {"b":2}`},
	{"SET of the root", `2 JSON.SET k $ {"a":[1]}; 1 JSON.SET k $ {"b":[2]}; k = {"b":[2]}`},
	{"a scalar after a container", `1 JSON.SET k $.o [1]; 2 JSON.SET k $.o 5; is .o 5`},
	{"a container that has lost stays away", `1 JSON.SET k $.x [1]; 2 JSON.SET k $.x [2]; sync 2 3; sync 1 2; 3 JSON.DEL k $.x; is $.x []`},
	{"STRAPPEND", `1 JSON.STRAPPEND k $.s "b"; 2 JSON.STRAPPEND k $.s "c"; is .s "ac"`},
	{"TOGGLE", `1 JSON.TOGGLE k $.b; 2 JSON.TOGGLE k $.b; is .b false`},
	{"NUMMULTBY", `1 JSON.NUMMULTBY k $.n 2; 2 JSON.NUMMULTBY k $.n 3.0; is .n 30.0`},

	{"increments add up", `1 JSON.NUMINCRBY k $.n 1; 2 JSON.NUMINCRBY k $.n 2.5; 3 JSON.NUMINCRBY k $..q 2; is .n 13.5; is $..q [3]`},
	{"a whole sum is an integer", `1 JSON.NUMINCRBY k $.n 0.5; 2 JSON.NUMINCRBY k $.n 0.5; is .n 11; 1 JSON.NUMINCRBY k $.n 1.0 → [12]; is .n 12`},
	{"sums are exact decimals", `1 JSON.NUMINCRBY k $.o.k 0.1; 2 JSON.NUMINCRBY k $.o.k 0.2; is .o.k 0.3`},
	{"a sum beyond all floats", `1 JSON.NUMINCRBY k $.n 1e308; 2 JSON.NUMINCRBY k $.n 1e308; is .n 1.7976931348623157e308`},
	{"SET and an increment", `1 JSON.SET k $.n 100; 2 JSON.NUMINCRBY k $.n 2; is .n 102`},
	{"an increment does not show on text", `1 JSON.SET k $.n "5"; 2 JSON.NUMINCRBY k $.n 2; is .n "5"`},
	{"DEL and an increment", `1 JSON.DEL k $.n; 2 JSON.NUMINCRBY k $.n 2; is .n 2`},
	{"a number as the document", `1 JSON.SET k $ 5; sync; 1 JSON.NUMINCRBY k $ 1; 2 JSON.NUMINCRBY k $ 2; k = 8; 1 DEL k; 2 JSON.NUMINCRBY k $ 3; k = 3`},

	{"SET of a container beats an edit", `1 JSON.SET k $.o {"z":1}; ahead 2; 2 JSON.SET k $.o.y 2; is .o {"z":1}`},
	{"DEL of a container beats an edit", `1 JSON.DEL k $.o; 2 JSON.NUMINCRBY k $.o.k 2; is $.o []`},
	{"SET of the document beats an edit", `1 JSON.SET k $ {"o":{}}; 2 JSON.SET k $.o.y 2; k = {"o":{}}`},
	{"DEL of the key beats an edit", `1 DEL k; 2 JSON.SET k $.y 2; k = nil`},
	{"FLUSHALL beats an edit", `1 FLUSHALL; 2 JSON.ARRAPPEND k $.l 2; k = nil`},
	{"expiry beats an edit, however late", `1 PEXPIRE k 10; wait 20; 2 JSON.SET k $.y 2; sync; expire 1; expire 2; expire 3; k = nil`},
	{"a longer TTL keeps the document", `1 JSON.SET k $ [1]; 1 PEXPIRE k 10; sync; 2 JSON.ARRAPPEND k $ 2; 2 PERSIST k; wait 20; expire 1; k = [1,2]; ` +
		`3 JSON.ARRINSERT k $ 1 3; k = [1,3,2]`},
	{"a document that is set after the expiry stays", `1 PEXPIRE k 10; wait 20; expire 1; 2 JSON.SET k $ [2]; sync; expire 2; k = [2]`},
	{"SET of the document keeps the TTL", `1 PEXPIREAT k 1800000050000; 2 JSON.SET k $ [2]; k = [2] until 50000`},

	{"DEL and SET of one path", `2 JSON.SET k $.o {"a":1}; 1 JSON.DEL k $.o; is .o {"a":1}`},
	{"DEL and SET of the document", `2 JSON.SET k $ {"z":1}; 1 JSON.DEL k; k = {"z":1}`},
	{"ARRPOP and SET of the element", `2 JSON.SET k $.l[0] 8; 1 JSON.ARRPOP k $.l 0; is .l [8,{"q":1}]`},

	{"CLEAR and a new member", `2 JSON.SET k $.o.y 2; 1 JSON.CLEAR k $.o; is .o {"y":2}`},
	{"CLEAR of the document", `2 JSON.SET k $.y 2; 1 JSON.CLEAR k; k = {"y":2}`},
	{"CLEAR and a new element", `2 JSON.ARRAPPEND k $.l 2; 1 JSON.CLEAR k $.l; is .l [2]`},
	{"ARRTRIM and a new element", `2 JSON.ARRAPPEND k $.l 2; 1 JSON.ARRTRIM k $.l 0 0; is .l [7,2]`},
	{"sites empty the document between them", `1 JSON.SET k $ {"a":1,"b":2}; sync; 1 JSON.DEL k $.a; 2 JSON.DEL k $.b; k = {}`},

	{"appends stand in the order of their time", `2 JSON.ARRAPPEND k $.l "a" "b"; 1 JSON.ARRAPPEND k $.l "c"; 2 JSON.ARRAPPEND k $.l "d"; is $.l[2:] ["a","b","c","d"]`},
	{"both insertions stay", `2 JSON.ARRINSERT k $.l 1 "a"; 1 JSON.ARRINSERT k $.l 1 "b"; is .l [7,"a","b",{"q":1}]`},
	{"an edit stays with its element", `1 JSON.ARRINSERT k $.l 0 "a"; 2 JSON.SET k $.l[1].q 9; 3 JSON.ARRPOP k $.l 0; is .l ["a",{"q":9}]`},
	{"ARRPOP beats an edit inside", `1 JSON.ARRPOP k $.l; 2 JSON.SET k $.l[1].q 9; is .l [7]`},
	{"two sites may pop one element", `1 JSON.ARRPOP k .l 0 → 7; 2 JSON.ARRPOP k .l 0 → 7; is .l [{"q":1}]`},
	{"positions arrive with their array", `1 JSON.SET k $.x [[1,2],3]; 1 JSON.ARRINSERT k $.x 0 [4]; 1 JSON.ARRPOP k $.x[1] 0; sync; ` +
		`1 JSON.ARRAPPEND k $.x[1] 5; 2 JSON.SET k $.x[1][0] 6; 3 JSON.ARRPOP k $.x 0; is .x [[6,5],3]`},

	{"the later type wins", `1 JSON.SET l $ [1]; 1 JSON.ARRAPPEND l $ 2; 2 RPUSH l a; l = [a]; 1 DEL l; sync; 1 RPUSH l b; 2 JSON.SET l $ [1]; 2 JSON.ARRAPPEND l $ 2; l = [1,2]`},
	{"SET of a string beats an edit", `1 SET k text; 2 JSON.SET k $.y 2; k = text`},
	{"DEL of another type spares the document", `1 SADD l a; 1 DEL l; 2 JSON.SET l $ [1]; l = [1]`},
	{"RENAME writes the whole document", `1 JSON.SET k $ [1]; 1 JSON.ARRINSERT k $ 0 2; sync; 1 RENAME k l; 2 JSON.ARRAPPEND k $ 3; k = nil; 2 JSON.SET l $[1] 4; l = [2,4]`},
	{"COPY replaces a document that is edited", `1 JSON.SET l $ [1]; sync; 1 COPY l k REPLACE; 2 JSON.SET k $.y 2; k = [1]`},
	{"names that need escapes", `1 JSON.SET k $.x {"a\"\\\u0000'é":[],"":1}; sync; 1 JSON.ARRAPPEND k $.x.* 1; 2 JSON.NUMINCRBY k $.x.* 1; is $.x[""] [2]; is $.x.*[0] [1]`},
}

func TestDocumentVectors(t *testing.T) {
	for i, v := range documentVectors {
		for name, deliver := range deliveries {
			if testing.Short() && name != "shuffled" && name != "settled" {
				continue
			}
			t.Run(v.name+"/"+name, func(t *testing.T) {
				w, pad := newWorld(t, uint64(i), 3, "k", "l"), ""
				if (i+len(name))%2 == 0 {
					pad = `,"pad":` + padding
				}
				w.sites[2].ask("JSON.SET", "k", "$", strings.ReplaceAll(documentOfVectors, "PAD", pad))
				deliver(w, w.sites)
				for step := range strings.SplitSeq(v.steps, "; ") {
					if words := strings.Fields(step); words[0] != "is" {
						w.play(step, deliver)
					} else if deliver(w, w.sites); w.sites[0].showDocument("k", words[1]) != words[2] {
						w.fail("%s, but it is %s", step, w.agree()["k"])
					}
				}
				w.finish()
			})
		}
	}
}

// checkIndex wants the index of a settled key to have the positions of its arrays, and nothing else.
func (s *site) checkIndex(name string) {
	s.each(func(b *Book) {
		p := b.partitions[slot.PartitionOf([]byte(name))]
		if p == nil {
			return
		}
		k, entries := b.open(0, []byte(name), p), 0
		if d := k.openDocument(); d != nil && d.Root().IsContainer() {
			eachArray(d, d.Root(), slices.Clone(nameRoot), func(array []byte, length int) [][]byte {
				a := k.positionsOf(array, length)
				if a.edited {
					entries += 1 + a.added + a.removed
				}
				if a.len() != length {
					s.t.Errorf("site %d has %d positions for the %d elements of %s", s.number, a.len(), length, describeNode(array))
					return nil
				}
				return a.all()
			})
		}
		for _, note := range k.innerNames() {
			if depth, _ := depthOf(note); depth > 1 {
				entries++
			}
		}
		if z, ok := k.index(); ok && z.Len() != entries {
			s.t.Errorf("site %d has %d entries in the index of %s, and needs %d", s.number, z.Len(), name, entries)
		}
	})
}

// documentCommands are for anyCommand. P is a path, and V a value.
var documentCommands = strings.Split(`JSON.SET K P V,JSON.SET K P V,JSON.SET K P V,JSON.SET K P V,JSON.SET K $ V NX,JSON.SET K $ V NX,JSON.MERGE K P V,JSON.MSET K P V L P V K P V,`+
	`JSON.DEL K P,JSON.DEL K P,JSON.CLEAR K P,JSON.NUMINCRBY K P N,JSON.NUMINCRBY K $..* N,JSON.NUMINCRBY K $..a 0.1,JSON.NUMMULTBY K P 1.5,JSON.STRAPPEND K P V,JSON.TOGGLE K $..*,`+
	`JSON.ARRAPPEND K P V,JSON.ARRAPPEND K $..* V V,JSON.ARRINSERT K P N V,JSON.ARRINSERT K $..* 0 V,JSON.ARRPOP K P N,JSON.ARRPOP K $..* N,JSON.ARRTRIM K P 1 N`, ",")

func (w *world) anyPath() string {
	path := "$"
	for range [...]int{0, 1, 1, 1, 1, 1, 2, 2, 2, 3}[w.random.IntN(10)] {
		path += pick(w, ".a", ".a", ".b", ".b", ".c", "[0]", "[1]", "[-1]", ".*", "[0,0]", "..a")
	}
	return path
}

func (w *world) anyValue(depth int) string {
	switch n := w.random.IntN(10); {
	case depth > 0 && n < 4:
		return `{"a":` + w.anyValue(depth-1) + pick(w, "", `,"b":`+w.anyValue(depth-1), `,"b":[1,2,3]`) + "}"
	case depth > 0 && n < 7:
		return "[" + pick(w, "", w.anyValue(depth-1), w.anyValue(depth-1)+","+w.anyValue(depth-1)+",5") + "]"
	case n == 7:
		return pick(w, "true", "null", `"s"`, "1.0", "1e-7")
	}
	return strconv.Itoa(w.random.IntN(100))
}

// someDocumentCommands are mostly on documents, with a few on whole keys and of other types.
func (w *world) someDocumentCommands() []string {
	some := slices.Clone(documentCommands)
	for range w.random.IntN(6) {
		some = append(some, pick(w, "PEXPIRE K T", "PEXPIRE K T", "PERSIST K", "DEL K", "RENAME K L", "COPY K L REPLACE", "SET K N", "RPUSH K M", pick(w, commands...)))
	}
	return some
}

var documentKeys = []string{"a", "{a}b"}

func (w *world) beginDocuments() {
	pad := pick(w, "", "", `,"pad":`+padding)
	for _, key := range w.keys {
		w.sites[0].ask("JSON.SET", key, "$", `{"a":{"a":1,"b":[1,2]`+pad+`},"b":[{"a":2},[3],4]}`)
	}
	w.exchange(w.sites...)
}

func TestSitesAgreeOnDocuments(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.skew()
		w.beginDocuments()
		from, busy := w.someDocumentCommands(), 1+w.random.IntN(6)
		for range 200 {
			if w.random.IntN(8) < busy {
				w.work(from)
			} else {
				w.weather()
			}
		}
		w.expireAll()
		w.end()
	})
}

func TestSitesAgreeOnDocumentsAfterLosses(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.beginDocuments()
		w.tellOfLosses(w.someDocumentCommands)
	})
}

// A site that catches up before anybody writes again needs no audit, whether it was left behind or has lost writes.
func TestSiteThatReturnsAgreesOnDocuments(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.skew()
		w.beginDocuments()
		for range 4 {
			for range 20 {
				w.work(documentCommands)
				w.weather()
			}
			if s := w.anySite(); w.random.IntN(3) > 0 || w.policy != "" {
				for _, other := range w.sites { // so that no site waits for changes that it knows only from a report
					w.carry(s, other, allSteps)
				}
				w.leaveBehind(s, func() { w.work(documentCommands) })
			} else {
				w.settle(w.sites...)
				s.restart(w.random.IntN(40))
			}
			w.exchange(w.sites...)
			w.agree()
		}
		w.end()
	})
}

// Each site edits a member of its own at random, and all share a counter and an array. No edit may be lost, also by a site that is left
// behind, and no audit has to help.
func TestNoEditOfADocumentIsLost(t *testing.T) {
	eachStory(t, []string{"k"}, func(w *world) {
		w.skew()
		w.sites[0].ask("JSON.SET", "k", "$", `{"n":0,"list":[-1,-2,-3,-4,-5,-6]`+pick(w, "", `,"pad":`+padding)+`}`)
		w.exchange(w.sites...)
		var sum, serial int
		own, elements := map[string]string{}, strings.Fields("-1 -2 -3 -4 -5 -6")
		order := oracle{world: w, order: map[[2]string]bool{}}
		listOf := func(s *site) []string {
			return strings.FieldsFunc(s.ask("JSON.GET", "k", ".list"), func(c rune) bool { return strings.ContainsRune("[,]", c) })
		}
		work := func() {
			s := w.anySite()
			path, list := fmt.Sprint("$.site", s.number), listOf(s)
			order.checkOrder(list)
			switch serial++; w.random.IntN(8) {
			case 0:
				s.do("JSON.NUMINCRBY", "k", "$.n", strconv.Itoa(serial))
				sum += serial
			case 1, 2:
				s.do("JSON.ARRINSERT", "k", "$.list", strconv.Itoa(w.random.IntN(len(list)+1)), strconv.Itoa(serial))
				elements = append(elements, strconv.Itoa(serial))
			case 3:
				popped := s.do("JSON.ARRPOP", "k", ".list", strconv.Itoa(w.random.IntN(len(list)+1)))
				elements = slices.DeleteFunc(elements, func(e string) bool { return e == popped })
			default:
				s.do("JSON.SET", "k", path, w.anyValue(3), "NX")
				words := w.anyCommand(documentCommands)
				for i, word := range words {
					if word[0] == '$' {
						words[i] = path + word[1:]
					}
				}
				s.do(words...)
				own[path] = s.showDocument("k", path)
			}
			w.pass(ms)
		}
		for range 150 {
			switch n := w.random.IntN(100); {
			case n < 45:
				work()
			case n < 99:
				w.weather()
			default:
				w.settle(w.sites...)
				w.leaveBehind(w.anySite(), work)
				w.exchange(w.sites...)
			}
		}
		w.end()
		s := w.sites[0]
		own["$.n"] = fmt.Sprintf("[%d]", sum)
		for path, want := range own {
			if got := s.showDocument("k", path); got != want {
				w.fail("%s is %s, want %s", path, got, want)
			}
		}
		if order.checkOrder(listOf(s)); !slices.Equal(slices.Sorted(slices.Values(listOf(s))), slices.Sorted(slices.Values(elements))) {
			w.fail("the array is %v, want the elements %v", listOf(s), elements)
		}
	})
}

func TestSiteThatWasLeftBehindEditsTheDocumentOfTheOthers(t *testing.T) {
	w := newWorld(t, 1, 3, "k", "gone")
	w.tells(`1 JSON.SET k $ {"n":1,"l":[1,2],"o":{"a":1},"old":{}}; 1 JSON.SET gone $ {}; settle`)
	once := true
	w.leaveBehind(w.sites[2], func() {
		if once {
			w.tells(`1 JSON.NUMINCRBY k $.n 10; 2 JSON.ARRINSERT k $.l 0 0; 1 JSON.DEL k $.old; 1 JSON.SET k $.o {"b":2}; 2 DEL gone; ` +
				`3 JSON.NUMINCRBY k $.n 100; 3 JSON.SET k $.l[1] [3]; 3 JSON.ARRINSERT k $.l[1] 0 4; 3 JSON.SET k $.old.x 1; 3 JSON.SET k $.o.c 3; 3 JSON.SET gone $.x 1`)
		}
		once = false
	})
	w.tells(`k = {"l":[0,1,[4,3]],"n":111,"o":{"b":2}}; gone = nil; 1 JSON.SET k $.l[2][1] 5; 3 JSON.ARRPOP k $.l 1; k = {"l":[0,[4,5]],"n":111,"o":{"b":2}}`)
	w.finish()
}

func TestDelOfASiteThatWasLeftBehindSparesADocumentThatItHasNotSeen(t *testing.T) {
	w := newWorld(t, 1, 3, "k")
	w.tells("sync; 3 JSON.SET k $ 5; 1 JSON.SET k $ [1]")
	w.carry(w.sites[2], w.sites[0], allSteps)
	w.leaveBehind(w.sites[2], func() { w.sites[2].do("DEL", "k") })
	w.tells("k = [1]")
	w.finish()
}

func TestUndoneScriptLeavesNoPositions(t *testing.T) {
	w := newWorld(t, 2, 2, "k")
	s := w.sites[0]
	w.shardsMin = 2
	s.restart(0)
	far := "far"
	for set := s.engine.Shards; slot.PartitionOf([]byte(far))*len(set.Shards)/slot.Partitions == slot.PartitionOf([]byte("k"))*len(set.Shards)/slot.Partitions; {
		far += "r"
	}
	w.tells(`1 JSON.SET k $ {"l":[1,2,3],"n":0}; sync`)
	s.do("EVAL", `redis.call('JSON.ARRPOP', 'k', '$.l', 0) redis.call('JSON.ARRINSERT', 'k', '$.l', 1, 9) redis.call('JSON.NUMINCRBY', 'k', '$.n', 1) `+
		`return redis.call('EXISTS', ARGV[1])`, "1", "k", far)
	w.tells(`2 JSON.SET k $.l[2] 4; k = {"l":[2,9,4],"n":1}`)
	w.finish()
}

func TestRestoreWritesTheWholeDocument(t *testing.T) {
	w := newWorld(t, 3, 2, "k")
	w.tells(`1 JSON.SET k $ {"l":[1]}; 1 JSON.ARRINSERT k $.l 0 2; sync; 2 JSON.SET k $.x 1`)
	w.sites[0].do("RESTORE", "k", "0", w.sites[0].ask("DUMP", "k"), "REPLACE")
	w.tells(`k = {"l":[2,1]}; 2 JSON.ARRPOP k $.l 0; 1 JSON.SET k $.l[1] 3; k = {"l":[3]}`)
	w.finish()
}

func TestMemberWithANameLongerThanAPathMerges(t *testing.T) {
	w := newWorld(t, 4, 2, "k")
	w.sites[0].ask("JSON.SET", "k", "$", `{"`+strings.Repeat("n", 70_000)+`":1}`)
	w.tells("sync; 1 JSON.NUMINCRBY k $.* 1; 2 JSON.NUMINCRBY k $.* 2; sync; 1 JSON.GET k $.* → [4]; 2 JSON.GET k $.* → [4]")
	w.finish()
}

func (s *site) ledgerLen(table int, t object.Type, name string) (n int) {
	s.each(func(b *Book) {
		if !b.Covers([]byte(name)) {
			return
		}
		if v := b.open(0, []byte(name), nil).collection(tableOf(0, table), t); v != nil {
			n += t.Layout().Len(v, b.reader.Limits(), b.reader.Now)
		}
	})
	return n
}

func TestLargeDocumentCostsWhatItsEditsCost(t *testing.T) {
	const elements = 3000
	w := newWorld(t, 5, 2, "k")
	a, b := w.sites[0], w.sites[1]
	expect := func(notes, entries int) {
		t.Helper()
		for _, s := range w.sites {
			if n, e := s.ledgerLen(membersTable, object.Hash, "k"), s.ledgerLen(positionsTable, object.ZSet, "k"); n != notes || e != entries {
				t.Errorf("site %d has %d notes and %d entries, want %d and %d", s.number, n, e, notes, entries)
			}
		}
	}
	a.ask("JSON.SET", "k", "$", `{"l":[`+strings.Repeat(`{"name":"element"},`, elements-1)+`{}]}`)
	w.tells("sync")
	expect(1, 0)
	w.tells("settle; 1 JSON.ARRAPPEND k $.l 1; 1 JSON.SET k $.l[1500].x 1")
	sent := 0
	for _, l := range w.connect(a, b) {
		_, _ = l.carry(stepGather)
		sent += len(slices.Concat(l.changes...))
	}
	if w.tells("sync; 2 JSON.GET k $.l[1500].x → [1]"); sent == 0 || sent > 200 {
		t.Errorf("two edits took %d bytes", sent)
	}
	expect(3, 4)
	w.tells("settle")
	expect(3, 4)
	w.tells("2 JSON.ARRTRIM k $.l 2999 -1; settle; 1 JSON.GET k .l → [{},1]")
	expect(2, 4)
	w.tells("1 JSON.SET k $.l []; settle")
	expect(2, 0)
	w.finish()
}

func TestAuditSeesInsideDocuments(t *testing.T) {
	w := newWorld(t, 6, 2, "k")
	w.tells(`1 JSON.SET k $ {"l":[1,2]}; sync; 1 JSON.SET k $.a 1; 2 JSON.SET k $.b 2; settle`)
	a, b := w.sites[0], w.sites[1]
	if a.ask("JSON.GET", "k") == b.ask("JSON.GET", "k") {
		t.Error("the members stand in one order, so the test does not show that the order counts for nothing")
	}
	w.end()
	b.each(func(b *Book) { b.merging = true }) // so that nothing is noted
	b.do("JSON.SET", "k", "$.l", "[2,1]")
	b.each(func(b *Book) { b.merging = false })
	a.audit()
	b.audit()
	if w.tells(`k = {"a":1,"b":2,"l":[1,2]}`); b.bookCounts().Divergences != 1 {
		t.Errorf("%+v", b.bookCounts())
	}
	w.close()
}

func TestDebugNamesPaths(t *testing.T) {
	w := newWorld(t, 7, 2, "k")
	w.tells(`1 JSON.SET k $ {"l":[{}]}; 1 JSON.SET k $.l[0].a "text"`)
	if lines := w.sites[0].describe("k"); !strings.Contains(lines, `value "$.l[80000000000000000000].a" written by`) || !strings.Contains(lines, "text") {
		t.Error(lines)
	}
	w.finish()
}

// nodeWith is a node whose only write has a value as it is sent.
func nodeWith(name, value []byte) *member {
	m := &member{name: append(slices.Clone(nameRoot), name...), place: ledger.Place{Writes: []ledger.Write{{Dot: 1, Value: value}}}}
	m.detachContent()
	return m
}

func (m *member) passes() bool { return fits(m.name, &m.place) && m.nodeFits() }

func contentOf(text string, positions ...int) []byte {
	content := ledger.AppendBytes([]byte(text[:1]), []byte(text))
	if len(positions) > 0 {
		content = append(content, 1)
	}
	for _, number := range positions {
		content = ledger.AppendBytes(content, ledger.AppendAdopted(nil, 0, number))
	}
	return content
}

func TestMalformedNodesAreRefused(t *testing.T) {
	f := func(name string, value []byte, want bool) {
		t.Helper()
		if nodeWith([]byte(name), value).passes() != want {
			t.Errorf("%q with %q passes: %v", name, value, !want)
		}
	}
	f("m\x01a", []byte(`"text"`), true)
	f("m\x81\x00a", []byte("1"), false)
	f("m\x01\xff", []byte("1"), false)
	f("e\x01a", []byte("1"), false)
	f("m\x02a", []byte("1"), false)
	f("", nil, false)
	f("", []byte(" [1]"), false)
	f("", []byte("text"), false)
	f("", []byte("2"+strings.Repeat("0", 308)), true)
	f("", contentOf("[1,2]", 0, 5), true)
	f("", contentOf("[1,2]", 5, 5), false)
	f("", contentOf("[1,2]", 0), false)
	f("", contentOf("[1,2]", 0, 1, 2), false)
	f("", contentOf("[1,"), false)
	f("", append([]byte("{"), contentOf("[]")[1:]...), false)
	f(strings.Repeat("m\x00", 126), contentOf("[1]"), true)
	f(strings.Repeat("m\x00", 126), contentOf("[[]]"), false)
	f(strings.Repeat("m\x00", 127), []byte("["), false)
}

func FuzzNodes(f *testing.F) {
	f.Add([]byte("m\x01a"), contentOf(`[[1],{"a":[]}]`, 3, 4))
	f.Add(appendStep(nil, stepElement, ledger.AppendAdopted(nil, 0, 1)), []byte("-1.5e3"))
	f.Fuzz(func(t *testing.T, name, value []byte) {
		m := nodeWith(name, value)
		if !m.passes() {
			return
		}
		describeNode(m.name)
		text := valueOf(m.name, &m.place).Bytes
		if isContainer(text) {
			text = m.contentText()
		}
		if !json.Valid(text) {
			t.Errorf("a merge would set %q", text)
		}
		m.readContent(func(array []byte, _ [][]byte) {
			if _, ok := depthOf(array); !ok {
				t.Errorf("an array is named %q", array)
			}
		})
	})
}
