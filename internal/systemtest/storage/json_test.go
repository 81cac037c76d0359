package storage

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// documentMembers give a packed document, one that is packed until it grows, and one that is stored in several segments.
var documentMembers = []int{3, 700, 6000}

func setDocument(key string, members int) []string {
	var text strings.Builder
	text.WriteString(`{"log":[],"vector":[0.5,1.5,2.5,3.5,4.5,5.5,6.5,7.5]`)
	for i := range members {
		fmt.Fprintf(&text, `,"m%d":{"count":%[1]d,"name":"the member %[1]d of a document"}`, i)
	}
	return []string{"JSON.SET", key, "$", text.String() + "}"}
}

func editDocument(random *rand.Rand) []string {
	members := documentMembers[random.IntN(len(documentMembers))]
	key, member := fmt.Sprint("document", members), fmt.Sprint("$.m", random.IntN(members))
	edits := [][]string{
		{"JSON.NUMINCRBY", key, member + ".count", "0.25"},
		{"JSON.STRAPPEND", key, member + ".name", `" and more"`},
		{"JSON.SET", key, member, `{"count":0,"name":"` + strings.Repeat("n", random.IntN(500)) + `"}`},
		{"JSON.DEL", key, member},
		{"JSON.MERGE", key, member, `{"name":null,"merged":true}`},
		{"JSON.ARRAPPEND", key, "$.log", strconv.Quote(strings.Repeat("x", 200))},
		{"JSON.ARRINSERT", key, "$.vector", "1", "0.1"},
		{"JSON.ARRPOP", key, "$.log", "0"},
	}
	return edits[random.IntN(len(edits))]
}

// A twin without a disk and without kills gets the same edits.
func TestDocumentsSurviveKills(t *testing.T) {
	t.Parallel()
	for _, name := range append([]string{"memory"}, real...) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, twin, random := t.TempDir(), start(t, "memory", "appendonly=no"), rand.New(rand.NewPCG(1, 2))
			p := launch(t, name, dir)
			both := func(command []string) {
				if got, want := testkit.Must(t, p.client, command...).String(), testkit.Must(t, twin, command...).String(); got != want {
					t.Fatalf("%.100q: %.100s, want %.100s", command, got, want)
				}
			}
			for _, members := range documentMembers {
				both(setDocument(fmt.Sprint("document", members), members))
			}
			for round := range 3 {
				for i := range 600 {
					if both(editDocument(random)); i%250 != 100 {
						continue
					}
					if name == "memory" {
						p.do("SAVE")
					} else {
						p.do("DEBUG DEMOTE")
						p.wantFact(onDisk, int64(len(documentMembers)))
					}
				}
				p.Kill()
				p = launch(t, name, dir, "--worker-threads", strconv.Itoa(1+3*round))
				for _, members := range documentMembers {
					both([]string{"JSON.GET", fmt.Sprint("document", members)})
				}
			}
			p.Kill()
			mustSay(t, ": ok", "check", dir)
		})
	}
}

func TestDocumentsAreEvictedAndExpire(t *testing.T) {
	t.Parallel()
	const limitBytes, documents = 4 << 20, 150
	p := launch(t, "memory", t.TempDir(), "--max-memory", strconv.Itoa(limitBytes), "--eviction-policy", "allkeys-lru", "--worker-threads", "2")
	for i := range documents {
		testkit.Must(t, p.client, setDocument(fmt.Sprint("document", i), documentMembers[i%len(documentMembers)])...)
	}
	p.do("SET last value") // which makes room for the last document
	if evicted, bytes := p.fact("evicted_keys"), p.fact("used_memory_dataset"); evicted < documents/3 || bytes > limitBytes {
		t.Errorf("%d documents are evicted, and the others take %d bytes", evicted, bytes)
	}
	for i := range documents {
		p.do(fmt.Sprintf("PEXPIRE document%d 1", i))
	}
	p.do("DEL last")
	p.await("DBSIZE", "(integer) 0")
	testkit.Eventually(t, "the documents' memory is free", func() bool { return p.fact("used_memory_dataset") < limitBytes/8 })
}

// The fixture is a directory of 0.5.0 with a document for each kind of value, in both forms. It is never written anew.
func TestStoredDocumentsOpen(t *testing.T) {
	t.Parallel()
	needLMDB(t)
	dir := testkit.Unzip(t, "testdata/json.zip", t.TempDir())
	const kinds = `[null,true,false,7,-70000,18446744073709551615,1.0,2.25,0.10000000149011612,1e-30,0.12345678901234568,"é",` +
		`[0.5,1.5,2.5,3.5,4.5,5.5,6.5,7.5],[0.1,0.2,0.3,0.4,0.6,0.7,0.8,0.9],[0.12345678901234568,1.5,2.5,3.5,4.5,5.5,6.5,7.5],{"":{}}]`
	s := start(t, "lmdb", "data_dir="+dir)
	s.wantFact(onDisk, 2)
	for key, members := range map[string]int{"packed": 3, "large": 2000} {
		text := setDocument(key, members)[3]
		if got, want := testkit.Must(t, s, "JSON.GET", key).Text(), text[:len(text)-1]+`,"kinds":`+kinds+"}"; got != want {
			t.Errorf("%s ends with %s", key, got[max(len(got)-400, 0):])
		}
		s.expect("JSON.NUMINCRBY "+key+" $.m2.count 1", "[3]") // which finds a member by its name
	}
}
