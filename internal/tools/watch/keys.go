package watch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hyperkv/resp"
)

const (
	// walkKeysPerLook is how many keys a look walks over, in the walkedDatabasesMax databases with the most.
	walkKeysPerLook    = 20_000
	walkedDatabasesMax = 16
	// walkRestLooks is for how many looks a walk rests when it has seen all keys.
	walkRestLooks = 4
	// largestMax is how many big keys a census remembers.
	largestMax = 32
)

// A database is one that has keys.
type database struct {
	number                    int
	keys, expiring, ttlMillis float64
}

// databasesOf lists them by number.
func databasesOf(info fields) (all []database) {
	for name := range info {
		digits, is := strings.CutPrefix(name, "db")
		if number, err := strconv.Atoi(digits); is && err == nil {
			f := info.line(name)
			all = append(all, database{number, f.number("keys"), f.number("expires"), f.number("avg_ttl")})
		}
	}
	slices.SortFunc(all, func(a, b database) int { return cmp.Compare(a.number, b.number) })
	return all
}

// fullest are those that are shown and walked, the fullest first.
func fullest(info fields) []database {
	all := databasesOf(info)
	slices.SortStableFunc(all, func(a, b database) int { return cmp.Compare(b.keys, a.keys) })
	return all[:min(len(all), walkedDatabasesMax)]
}

func databases(r *reading) Panel {
	p := Panel{ID: "databases", Title: "Databases", Problem: r.problem, Empty: "No keys.",
		Columns: []Column{words("DB"), bars("Keys"), numbers("With TTL"), minor(numbers("Mean TTL"))}}
	for _, db := range fullest(r.info) {
		ttl := none
		if db.expiring > 0 {
			ttl = span(db.ttlMillis / 1000)
		}
		p.add(plain(strconv.Itoa(db.number)), bar(count(db.keys), db.keys), plain(count(db.expiring)), plain(ttl))
	}
	p.scaleBars()
	return p
}

// A walk goes over the keys of a database, again and again.
type walk struct {
	cursor  string
	resting int     // for so many more looks
	current *census // of the round under way
	whole   *census // of the last round, nil during the first
}

// A census is what is known of some keys.
type census struct {
	keys    float64
	types   map[string]keysAndBytes
	sizes   map[int]float64 // keys by the bits of their size
	largest []largeKey      // the largest first
}

type keysAndBytes struct{ keys, bytes float64 }

type largeKey struct {
	database   int
	name, kind string // the name is printable
	bytes      float64
}

func newCensus() *census { return &census{types: map[string]keysAndBytes{}, sizes: map[int]float64{}} }

func (c *census) addType(kind string, keys, bytes float64) {
	c.keys += keys
	c.types[kind] = keysAndBytes{c.types[kind].keys + keys, c.types[kind].bytes + bytes}
}

// addLarge notes a key, in the place of what was known of it.
func (c *census) addLarge(k largeKey) {
	c.largest = append(slices.DeleteFunc(c.largest, func(o largeKey) bool { return o.name == k.name && o.database == k.database }), k)
	slices.SortStableFunc(c.largest, func(a, b largeKey) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.name, b.name)) })
	c.largest = c.largest[:min(len(c.largest), largestMax)]
}

// addReply takes in one of SAMPLE KEYS.
func (c *census) addReply(database int, v resp.Value) {
	for _, t := range named(v, "types").Elems {
		c.addType(element(t, 0).Text(), amount(element(t, 1)), amount(element(t, 2)))
	}
	for bits, keys := range named(v, "sizes").Elems {
		c.sizes[bits] += amount(keys)
	}
	for _, k := range named(v, "largest").Elems {
		c.addLarge(largeKey{database, keyName(element(k, 0).Text(), element(k, 1).Int), element(k, 2).Text(), amount(element(k, 3))})
	}
}

// addScaled takes in another census, each of whose keys stands for so many. Its largest keys stand for themselves
// if they are few among many: one giant in a sample does not mean that there are more.
func (c *census) addScaled(part *census, scale float64) {
	giants := map[string]float64{}
	for _, k := range part.largest {
		if c.addLarge(k); part.keys > 10*largestMax {
			giants[k.kind] += k.bytes
		}
	}
	for kind, t := range part.types {
		c.addType(kind, t.keys*scale, (t.bytes-giants[kind])*scale+giants[kind])
	}
	for bits, keys := range part.sizes {
		c.sizes[bits] += keys * scale
	}
}

// step goes on with the walk of a database.
func (w *Watcher) step(k *walk, database, keys int) (problem string) {
	if k.resting > 0 {
		k.resting--
		return ""
	}
	v, problem := w.ask("SAMPLE KEYS", strconv.Itoa(database), k.cursor, strconv.Itoa(keys))
	if problem != "" {
		return problem
	}
	k.current.addReply(database, v)
	if k.cursor = named(v, "cursor").Text(); k.cursor == "0" {
		k.whole, k.current, k.resting = k.current, newCensus(), walkRestLooks
	}
	return ""
}

// walkOn walks further, and returns what all keys are like as far as that is known, with how it is known.
func (w *Watcher) walkOn(r *reading) (all *census, note, problem string) {
	all, walked, walks := newCensus(), fullest(r.info), map[int]*walk{}
	seen, total := 0.0, 0.0
	for _, db := range walked {
		total += db.keys
	}
	for _, db := range walked {
		k := cmp.Or(w.walks[db.number], &walk{cursor: "0", current: newCensus()})
		if k.whole != nil && (db.keys > 2*k.whole.keys || db.keys < k.whole.keys/2) {
			k.whole, k.resting = nil, 0 // it is another dataset by now
		}
		const keysMin = 100
		if problem := w.step(k, db.number, int(max(walkKeysPerLook*share(db.keys, total), keysMin))); problem != "" {
			clear(w.walks)
			return newCensus(), "", problem
		}
		walks[db.number] = k
		known := cmp.Or(k.whole, k.current)
		all.addScaled(known, share(db.keys, known.keys))
		for _, large := range k.current.largest {
			all.addLarge(large)
		}
		if k.whole != nil {
			seen += db.keys
		} else {
			seen += min(known.keys, db.keys)
		}
	}
	w.walks = walks
	if note = "from a scan of all keys"; seen < total {
		note = "estimated from " + percent(100*seen/total) + " of the keys so far"
	} else if len(walked) < len(databasesOf(r.info)) {
		note = fmt.Sprintf("from the %d largest databases", len(walked))
	}
	return all, note, r.problem
}

func (w *Watcher) keys(r *reading) (types, sizes, big Panel) {
	all, note, problem := w.walkOn(r)
	types = Panel{ID: "types", Title: "Keys by type", Columns: []Column{words("Type"), bars("Keys"), bars("Memory"), minor(numbers("Mean"))}}
	sizes = Panel{ID: "sizes", Title: "Keys by size", Columns: []Column{words("Memory per key"), bars("Keys"), minor(numbers("Share"))}}
	big = Panel{ID: "big", Title: "Big keys", Columns: []Column{data("Key"), minor(numbers("DB")), minor(words("Type")), bars("Memory")}}
	for _, kind := range slices.SortedFunc(maps.Keys(all.types), func(a, b string) int {
		return cmp.Or(cmp.Compare(all.types[b].bytes, all.types[a].bytes), cmp.Compare(a, b))
	}) {
		if t := all.types[kind]; t.keys > 0 {
			types.add(plain(kind), bar(count(t.keys), t.keys), bar(bytes(t.bytes), t.bytes), plain(bytes(t.bytes/t.keys)))
		}
	}
	for i, name := range sizeClasses {
		keys := 0.0
		for bits, n := range all.sizes {
			if min(max(bits-5, 0)/2, len(sizeClasses)-1) == i {
				keys += n
			}
		}
		if keys > 0 {
			sizes.add(plain(name), bar(count(max(keys, 1)), keys), plain(percent(100*share(keys, all.keys))))
		}
	}
	for _, k := range all.largest[:min(len(all.largest), rowsMax)] {
		big.add(Cell{Text: k.name}, plain(strconv.Itoa(k.database)), plain(k.kind), bar(bytes(k.bytes), k.bytes))
	}
	for _, p := range []*Panel{&types, &sizes, &big} {
		p.Note, p.Problem, p.Empty = note, problem, "No keys."
		p.scaleBars()
	}
	return types, sizes, big
}

// sizeClasses are of up to 6 bits, of 7 and 8, of 9 and 10, and so on.
var sizeClasses = []string{"under 64 B", "64 to 256 B", "256 B to 1 KiB", "1 to 4 KiB", "4 to 16 KiB", "16 to 64 KiB", "64 to 256 KiB",
	"256 KiB to 1 MiB", "1 to 4 MiB", "4 to 16 MiB", "16 MiB or more"}
