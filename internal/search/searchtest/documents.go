package searchtest

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// The names of the two indexes. Both cover the keys that begin with Prefix.
const (
	HashIndex = "hashes"
	JSONIndex = "documents"
	Prefix    = "doc:"
)

// Create makes both indexes.
func Create(t testing.TB, c testkit.Doer) {
	t.Helper()
	fields := [...]string{"title TEXT WEIGHT 2 SORTABLE", "body TEXT", "tags TAG INDEXMISSING", "n NUMERIC", "place GEO",
		"v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"}
	onJSON := ""
	for _, field := range fields {
		name, _, _ := strings.Cut(field, " ")
		onJSON += " $." + name + " AS " + field
	}
	testkit.Must(t, c, strings.Fields("FT.CREATE "+HashIndex+" PREFIX 1 "+Prefix+" SCHEMA "+strings.Join(fields[:], " "))...)
	testkit.Must(t, c, strings.Fields("FT.CREATE "+JSONIndex+" ON JSON PREFIX 1 "+Prefix+" SCHEMA"+onJSON)...)
}

// A document is the indexed fields of a key. An absent field is nil.
type document struct {
	key    string
	Title  *string   `json:"title,omitempty"`
	Body   *string   `json:"body,omitempty"`
	Tags   []string  `json:"tags,omitempty"`
	N      *any      `json:"n,omitempty"`
	Place  *string   `json:"place,omitempty"`
	Vector []float32 `json:"v,omitempty"`
}

// stems has the words that are not their own stems.
var stems = map[string]string{"cats": "cat", "walked": "walk", "walking": "walk", "walks": "walk"}

var (
	words = []string{"cat", "cats", "car", "walk", "walked", "walking", "walks", "wall", "dog", "größe", "x1"}
	tags  = []string{"red", "green", "grey", "dark blue", "a-b"}
)

func pick[T any](r *rand.Rand, among []T) T { return among[r.IntN(len(among))] }

// randomText is sometimes too long to be indexed at once, and then has words that no other text has.
func randomText(r *rand.Rand) string {
	n, rare := r.IntN(8), 10
	if r.IntN(30) == 0 {
		n, rare = 1500, 2
	}
	var text strings.Builder
	for range n {
		switch {
		case r.IntN(rare) == 0:
			fmt.Fprintf(&text, "wa%d", r.IntN(100_000))
		case r.IntN(8) == 0:
			text.WriteString(pick(r, []string{"the", "CAT", "Größe"}))
		default:
			text.WriteString(pick(r, words))
		}
		text.WriteString(pick(r, []string{" ", " ", ", ", "\n"}))
	}
	return text.String()
}

func randomPoint(r *rand.Rand) (longitude, latitude int) {
	return pick(r, []int{-179, 0, 1, 2, 179}), r.IntN(4)
}

func randomVector(r *rand.Rand) []float32 { return []float32{float32(r.IntN(50)), float32(r.IntN(50))} }

func blob(vector []float32) string {
	var b []byte
	for _, x := range vector {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
	}
	return string(b)
}

// randomField returns a field with its value in a hash and in JSON. A few values of n are no numbers.
func randomField(r *rand.Rand) (name, inHash string, inJSON any) {
	switch name = pick(r, []string{"title", "body", "tags", "n", "place", "v", "other"}); name {
	case "tags":
		some := []string{pick(r, tags), strings.ToUpper(pick(r, tags))}[:1+r.IntN(2)]
		return name, strings.Join(some, " , "), some
	case "n":
		if r.IntN(20) == 0 {
			return name, "many", "many"
		}
		n := float64(r.IntN(41)-20) / 2
		return name, fmt.Sprint(n), n
	case "place":
		longitude, latitude := randomPoint(r)
		inHash = fmt.Sprintf("%d,%d", longitude, latitude)
	case "v":
		v := randomVector(r)
		return name, blob(v), v
	default:
		inHash = randomText(r)
	}
	return name, inHash, inHash
}

func toJSON(v any) string {
	text, _ := json.Marshal(v) // of strings and finite numbers
	return string(text)
}

// RandomWrite returns a command on one of so many keys, most of which are covered. The server may refuse it, say for the key's type.
func RandomWrite(r *rand.Rand, keys int) []string {
	randomKey := func() string {
		return pick(r, []string{Prefix, Prefix, Prefix, Prefix, "other:"}) + strconv.Itoa(r.IntN(keys))
	}
	key := randomKey()
	name, _, inJSON := randomField(r)
	switch r.IntN(20) {
	case 0:
		return []string{"DEL", key}
	case 1:
		return []string{pick(r, []string{"RENAME", "COPY"}), key, randomKey()}
	case 2:
		return []string{"SET", key, "a string"}
	case 3:
		return []string{"HDEL", key, name}
	case 4:
		return []string{"JSON.DEL", key, "$." + name}
	case 5:
		return []string{"HINCRBYFLOAT", key, "n", "1"}
	case 6, 7, 8:
		return []string{"JSON.SET", key, "$." + name, toJSON(inJSON)}
	}
	hset, members := []string{"HSET", key}, map[string]any{}
	for range 1 + r.IntN(8) {
		name, inHash, inJSON := randomField(r)
		hset, members[name] = append(hset, name, inHash), inJSON
	}
	if r.IntN(3) == 0 {
		return []string{"JSON.SET", key, "$", toJSON(members)}
	}
	return hset
}

// readAll returns the documents of each index, in the order of their keys.
func readAll(t testing.TB, c testkit.Doer) map[string][]*document {
	t.Helper()
	var keys []string
	for _, key := range testkit.Must(t, c, "KEYS", Prefix+"*").Elems {
		keys = append(keys, key.Text())
	}
	slices.Sort(keys)
	all := map[string][]*document{}
	for _, key := range keys {
		d, index := &document{key: key}, HashIndex
		switch testkit.Must(t, c, "TYPE", key).Text() {
		case "hash":
			d.takeFields(testkit.Must(t, c, "HGETALL", key).Elems)
		case "ReJSON-RL":
			index = JSONIndex
			if err := json.Unmarshal([]byte(testkit.Must(t, c, "JSON.GET", key).Text()), d); err != nil {
				t.Fatal(err)
			}
		default:
			continue
		}
		if _, isNumber := d.number(); isNumber || d.N == nil {
			all[index] = append(all[index], d)
		}
	}
	return all
}

func (d *document) takeFields(pairs []resp.Value) {
	for pair := range slices.Chunk(pairs, 2) {
		switch value := pair[1].Text(); pair[0].Text() {
		case "title":
			d.Title = &value
		case "body":
			d.Body = &value
		case "place":
			d.Place = &value
		case "tags":
			d.Tags = strings.Split(value, " , ")
		case "n":
			d.N = new(any(value))
			if n, err := strconv.ParseFloat(value, 64); err == nil {
				*d.N = n
			}
		case "v":
			for b := range slices.Chunk([]byte(value), 4) {
				d.Vector = append(d.Vector, math.Float32frombits(binary.LittleEndian.Uint32(b)))
			}
		}
	}
}

func (d *document) number() (n float64, exists bool) {
	if d.N != nil {
		n, exists = (*d.N).(float64)
	}
	return n, exists
}
