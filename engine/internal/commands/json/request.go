package json

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"unicode/utf8"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const (
	// documentBytesMax is the size beyond which clients cannot grow a document. It keeps all ranks within 31 bits.
	documentBytesMax = 1 << 30
	// copiedBytesMax bounds what a command adds by storing its values at more than one match.
	copiedBytesMax = 64 << 20
	// A reply may have replyBytesFree, and replyFactor times the size of its documents, which is more than their text.
	replyBytesFree = 64 << 20
	replyFactor    = 12

	// bufferBytesKept and itemsKept bound what a request keeps for the next command.
	bufferBytesKept = 256 << 10
	itemsKept       = 1 << 10
)

// A request is one command with its working memory, which is used again. Owned by the goroutine that runs the command.
type request struct {
	*shard.Call
	// limited reports whether a client has sent the command, and not a log or a primary.
	limited bool

	// home is the open key, nil if it does not exist.
	home    *shard.Collection
	doc     document.Document
	path    jsonpath.Path
	search  jsonpath.Search
	printer document.Printer
	// replyEnd is the length of the reply buffer that the command may not pass. It grows with each document, up to replyEndMax,
	// which is what the client's tenant may hold.
	replyEnd, replyEndMax int
	// countedBytes is nil unless the command has several keys. It has, by the hash of a key, how much of the document has raised the
	// limits. So a key that repeats raises them once.
	countedBytes map[uint64]int

	// values and locations back the edits. They only grow during a command, so slices of them stay valid.
	values    []byte
	locations document.Location
	edits     []document.Edit
	// earlier has, for each match, the last match before it of the same value, or -1; see findRepeats.
	earlier []int
	// skipped reports whether a value was not stored at a match or path that the command names.
	skipped bool
}

var requests = sync.Pool{New: func() any { return new(request) }}

func handler(run func(*request) error) shard.Handler {
	return func(c *shard.Call) error {
		r := requests.Get().(*request)
		r.Call, r.limited = c, c.Client != nil && !c.Client.Primary && !c.Client.Loads
		r.replyEnd, r.replyEndMax = math.MaxInt/2, math.MaxInt/2
		if r.limited {
			r.replyEndMax = c.Reply.Len() + 2*min(c.DeliveryBytesMax(), math.MaxInt/4)
			r.replyEnd = min(c.Reply.Len()+replyBytesFree, r.replyEndMax)
		}
		r.path.AnyLength = !r.limited // a merge between sites spells out the path that a wildcard has matched
		err := run(r)
		r.reset()
		requests.Put(r)
		if err == jsonpath.ErrTooMuchWork {
			return resp.Error("ERR " + err.Error())
		}
		return err
	}
}

func (r *request) reset() {
	r.doc.Close()
	r.path.Reset()
	r.search.End()
	r.dropEdits()
	r.Call, r.home, r.countedBytes, r.skipped = nil, nil, nil, false
	r.printer = document.Printer{Text: emptied(r.printer.Text, bufferBytesKept)}
	r.values, r.locations = emptied(r.values, bufferBytesKept), emptied(r.locations, itemsKept)
	r.earlier = emptied(r.earlier, itemsKept)
}

func (r *request) dropEdits() {
	clear(r.edits)
	r.edits = emptied(r.edits, itemsKept)
}

func emptied[S ~[]E, E any](s S, kept int) S {
	if cap(s) > kept {
		return nil
	}
	return s[:0]
}

func (r *request) errArity() error { return resp.WrongArity(string(r.Args[0])) }

var legacyRoot = []byte(".")

// pathAt returns the path in an argument that may be missing.
func (r *request) pathAt(i int) []byte {
	if i < len(r.Args) {
		return r.Args[i]
	}
	return legacyRoot
}

// integer reads an argument that is an index.
func integer(arg []byte) (int, error) {
	n, ok := resp.ParseInt(arg)
	if !ok {
		return 0, errInteger
	}
	return int(max(-1<<40, min(n, 1<<40))), nil // beyond any array, and safe to add to
}

// parseValue adds the packed form of a JSON text to values, and returns it.
func (r *request) parseValue(text []byte, precision packed.Precision) (value []byte, err error) {
	start := len(r.values)
	if r.values, err = packed.Parse(r.values, text, precision); err != nil && !utf8.Valid(text) {
		return nil, errNotUTF8
	} else if err != nil {
		return nil, resp.Error(err.Error())
	}
	if r.limited && len(r.values)-start > documentBytesMax {
		return nil, errDocumentSize
	}
	return r.values[start:], nil
}

// parseOperand is parseValue for the commands whose syntax errors have a code in Redis.
func (r *request) parseOperand(text []byte) (packed.Value, error) {
	value, err := r.parseValue(text, packed.Exact)
	switch err {
	case nil:
		return packed.Of(value), nil
	case errNotUTF8, errDocumentSize:
		return packed.Value{}, err
	}
	return packed.Value{}, resp.Error("ERR " + err.Error())
}

// keep makes the bytes that were appended to values part of values, and returns them.
func (r *request) keep(grown []byte) []byte {
	start := len(r.values)
	r.values = grown
	return grown[start:]
}

func (r *request) parsePath(text []byte) error {
	if err := r.path.Parse(text); err != nil {
		return resp.Error(err.Error())
	}
	return nil
}

// open opens a key for reading, and openForWrite for a change. exists is false after an error.
func (r *request) open(key []byte) (exists bool, err error) {
	return r.opened(r.DB.Open(key, object.JSON))
}

func (r *request) openForWrite(key []byte) (exists bool, err error) {
	return r.opened(r.DB.OpenForWrite(key, object.JSON))
}

func (r *request) opened(home *shard.Collection, err error) (bool, error) {
	if r.home = home; err != nil {
		return false, errWrongType
	}
	if home != nil {
		r.doc.Open(home)
		newBytes := r.doc.Bytes()
		if r.countedBytes != nil {
			hash := shard.Hash(home.Key())
			newBytes = max(newBytes-r.countedBytes[hash], 0)
			r.countedBytes[hash] += newBytes
		}
		r.search.BeginAgain(&r.doc, r.limited, newBytes)
		r.replyEnd = min(r.replyEnd+replyFactor*newBytes, r.replyEndMax)
	}
	return home != nil, nil
}

// find returns the matches of a path in the open document.
func (r *request) find(path []byte) ([]jsonpath.Match, error) {
	if err := r.parsePath(path); err != nil {
		return nil, err
	}
	return r.search.Find(&r.path)
}

// locate is find for a write.
func (r *request) locate(path []byte) ([]jsonpath.Match, error) {
	if err := r.parsePath(path); err != nil {
		return nil, err
	}
	return r.search.Locate(&r.path)
}

// locateInKey opens the command's key, which must exist, and locates a path.
func (r *request) locateInKey(path []byte) ([]jsonpath.Match, error) {
	if exists, err := r.openForWrite(r.Key()); !exists {
		return nil, cmp.Or(err, error(errNoKey))
	}
	return r.locate(path)
}

// inside returns the location of an item of the container at a location.
func (r *request) inside(container document.Location, rank int) document.Location {
	start := len(r.locations)
	r.locations = append(append(r.locations, container...), int32(rank))
	return r.locations[start:]
}

// byLocation returns the numbers of the matches in the order of the document.
func (r *request) byLocation(matches []jsonpath.Match) []int {
	order := make([]int, len(matches))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return slices.Compare(r.search.Location(matches[a]), r.search.Location(matches[b]))
	})
	return order
}

// outermost returns the matches that lie in no other match, each once, in the order of the document.
func (r *request) outermost(matches []jsonpath.Match) (kept []jsonpath.Match) {
	if len(matches) < 2 {
		return matches
	}
	for _, i := range r.byLocation(matches) {
		if len(kept) == 0 || !r.search.Location(kept[len(kept)-1]).Contains(r.search.Location(matches[i])) {
			kept = append(kept, matches[i])
		}
	}
	return kept
}

// findRepeats fills earlier. A path such as $[0,0] selects a value twice, and a command then changes the value twice.
func (r *request) findRepeats(matches []jsonpath.Match) {
	for range matches {
		r.earlier = append(r.earlier, -1)
	}
	if len(matches) < 2 {
		return
	}
	order := r.byLocation(matches)
	for i := 1; i < len(order); i++ {
		if slices.Equal(r.search.Location(matches[order[i-1]]), r.search.Location(matches[order[i]])) {
			r.earlier[order[i]] = order[i-1]
		}
	}
}

// checkGrowth refuses to store a value of some size at so many matches, if that is too much.
func (r *request) checkGrowth(bytes, times int) error {
	switch copied := bytes * max(times-1, 0); {
	case !r.limited:
		return nil
	case copied > copiedBytesMax:
		return errGrowth
	case r.doc.Bytes()+bytes*times > documentBytesMax:
		return errDocumentSize
	case copied > 0:
		return r.Reserve(copied) // the engine has reserved for the arguments
	}
	return nil
}

func (r *request) plan(e document.Edit) { r.edits = append(r.edits, e) }

// commit applies the planned edits to the open document, and reports the event if there were any.
func (r *request) commit(event string) (changed bool) {
	if changed = r.apply(); changed {
		r.Event(eventClass, event, r.home.Key())
	}
	return changed
}

func (r *request) apply() (changed bool) {
	if changed = len(r.edits) > 0; changed {
		r.doc.Apply(r.tellSite(r.edits))
		r.dropEdits()
	}
	return changed
}

// A siteRecorder is the shard.Scribe of a site, which merges documents by path.
type siteRecorder interface {
	// EditObserver returns who is to be told of the edits in a key, nil for nobody.
	EditObserver(database int, key []byte) document.Observer
}

// tellSite tells a site of the edits that are about to be made in the open document, and returns them.
func (r *request) tellSite(edits []document.Edit) []document.Edit {
	if site, ok := r.ScribeOf(r.home.Key()).(siteRecorder); ok {
		if o := site.EditObserver(r.DB.Number, r.home.Key()); o != nil {
			return r.doc.Tell(o, edits)
		}
	}
	return edits
}

// eventClass is that of modules.
const eventClass shard.EventClass = 'd'

// create makes a value the whole document of the key that was opened last. The key keeps its TTL.
func (r *request) create(key, value []byte, event string) {
	deadline := int64(0)
	if r.home != nil {
		deadline = r.home.Entry().Deadline()
	}
	r.doc.Create(value, func(e object.Encoding, root []byte) object.Home {
		return r.DB.Create(key, object.JSON, e, root, deadline)
	})
	r.Event(eventClass, event, key)
}

// changeEach is step 3 for the commands that change each match of one kind: change plans the edit and writes the reply. A
// legacy path keeps only the last reply, and gets the error unfit if no match is of the kind.
func (r *request) changeEach(matches []jsonpath.Match, kind packed.Kind, unfit resp.Error, change func(i int, m jsonpath.Match) error) error {
	r.findRepeats(matches)
	if !r.path.Legacy {
		r.Reply.Array(len(matches))
	}
	start := r.Reply.Len()
	for i, m := range matches {
		if m.Value.Kind() != kind {
			if !r.path.Legacy {
				r.Reply.Null()
			}
			continue
		}
		if r.path.Legacy {
			r.Reply.Buf = r.Reply.Buf[:start]
		}
		if err := change(i, m); err != nil {
			return err
		}
	}
	if r.path.Legacy && r.Reply.Len() == start {
		return unfit
	}
	return nil
}

func countOf(matches []jsonpath.Match, kind packed.Kind) (n int) {
	for _, m := range matches {
		if m.Value.Kind() == kind {
			n++
		}
	}
	return n
}
