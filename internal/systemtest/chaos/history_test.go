//go:build linux

package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// The search for an order grows with the length of a history, and as the factorial of its undecided writes. At
// either bound the clients go on with a new key.
const (
	operationsMax = 400
	undecidedMax  = 5
	pipelineMax   = 5
)

// The verbs for a kind of key. The first reads all of it.
var kinds = [][]string{
	{"GET", "INCR", "INCR", "INCR", "SET", casByScript},
	{"GET", "APPEND", "APPEND", "APPEND", "SET", "GETDEL", casByScript},
	{"LRANGE", "RPUSH", "RPUSH", "RPUSH", "LPOP", "BLPOP"},
}

// tags are hash tags, at first one in each shard.
var tags = [shards]string{"{b}", "{c}", "{d}", "{a}"}

// A history is what has happened to one key.
type history struct {
	key        string
	verbs      []string
	operations []*operation
	undecided  int    // writes that are under way, or of unknown outcome
	seen       string // by the last read
}

// histories are those of a run. A lane is the keys of one kind and tag, of which one is in use. Safe for concurrent use.
type histories struct {
	mu    sync.Mutex // guards each history too, until the clients have ended
	lanes [3 * shards]*history
	all   []*history
	tally *tally
}

// begin makes up an operation in a lane, with any verb if that is "". end has to follow.
func (hs *histories) begin(c *client, lane int, verb string) (*history, *operation) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	h := hs.lanes[lane]
	if h == nil || len(h.operations) >= operationsMax || h.undecided >= undecidedMax {
		h = &history{key: fmt.Sprint(tags[lane%shards], len(hs.all)), verbs: kinds[lane/shards], seen: null}
		hs.lanes[lane], hs.all = h, append(hs.all, h)
	}
	o := c.newOperation(cmp.Or(verb, pick(c.rand, h.verbs...)))
	if !o.reads() {
		h.undecided++
	}
	if o.verb == casByScript {
		o.expected = h.seen
	}
	return h, o
}

func (c *client) newOperation(verb string) *operation {
	value := c.unique()
	return &operation{client: c.id, sequence: c.sequence, verb: verb, value: value}
}

func (hs *histories) end(h *history, o *operation, r result) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if o.result = r; r.outcome == done || r.outcome == unknown && !o.reads() {
		h.operations = append(h.operations, o)
	}
	switch {
	case o.reads() && r.outcome == done:
		h.seen = r.text
	case !o.reads() && r.outcome != unknown:
		h.undecided--
	}
	if hs.tally.count(o.verb, r); !o.reads() && r.outcome == done {
		hs.tally.wrote(h.key, r.sent)
	}
}

// pipeline sends so many operations at once, of which about half are on the key of the one before.
func (hs *histories) pipeline(c *client, count int, onlyReads bool) {
	keys, operations, commands := make([]*history, count), make([]*operation, count), make([][]string, count)
	lane := c.rand.IntN(len(hs.lanes))
	for i := range count {
		verb := ""
		if lane = pick(c.rand, lane, c.rand.IntN(len(hs.lanes))); onlyReads {
			verb = kinds[lane/shards][0]
		}
		keys[i], operations[i] = hs.begin(c, lane, verb)
		commands[i] = operations[i].words(keys[i].key)
	}
	c.route(keys[0].key)
	for i, r := range c.send(commands...) {
		r.text = strings.TrimPrefix(r.text, keys[i].key+" ") // as BLPOP names it
		hs.end(keys[i], operations[i], r)
	}
}

// watchAndSet leaves others the time to change the key, and the cluster to change its leader.
func (hs *histories) watchAndSet(c *client) {
	read := c.newOperation("GET")
	h, o := hs.begin(c, c.rand.IntN(2*shards), casByWatch)
	c.route(h.key)
	if hs.end(h, read, c.watch(h.key)); read.err != nil {
		hs.end(h, o, result{outcome: refused})
		return
	}
	time.Sleep(rand.N(4 * *pace))
	o.expected = read.text
	hs.end(h, o, c.exec([]string{"SET", h.key, o.value}))
}

// check writes a history that is not linearizable into a directory, as text and as a picture.
func (h *history) check(dir string) error {
	verdict, info := porcupine.CheckOperationsVerbose(keyModel, timed(h.operations), awaitPatience)
	if verdict == porcupine.Ok {
		return nil
	}
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	var text []byte
	var first *operation
	for i, o := range h.operations {
		if text = fmt.Appendln(text, o); first == nil && o.outcome == done && !slices.Contains(longest, i) {
			first = o
		}
	}
	path := filepath.Join(dir, h.key)
	return errors.Join(fmt.Errorf("the history of %s is %s; no order explains %v", h.key, verdict, first),
		os.WriteFile(path+".txt", text, 0o600), porcupine.VisualizePath(keyModel, info, path+".html"))
}
