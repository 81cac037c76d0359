package json

import (
	"math"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/resp"
)

// elementRank returns the rank of the element nearest to an index, which counts from the end if it is negative. It is 0 for an
// empty array.
func elementRank(index, length int) int {
	if index < 0 {
		index += length
	}
	return max(0, min(index, length-1))
}

// atEnd is the index at which JSON.ARRAPPEND inserts.
const atEnd = math.MaxInt

// JSON.ARRAPPEND key path value [value ...]
func arrAppend(r *request) error {
	if len(r.Args) < 4 {
		return r.errArity()
	}
	return r.insertElements(atEnd, r.Args[3:], "json.arrappend")
}

// JSON.ARRINSERT key path index value [value ...]
func arrInsert(r *request) error {
	index, err := integer(r.Args[3])
	if err != nil {
		return err
	}
	return r.insertElements(index, r.Args[4:], "json.arrinsert")
}

func (r *request) insertElements(index int, texts [][]byte, event string) error {
	for _, text := range texts {
		if _, err := r.parseValue(text, packed.Exact); err != nil {
			return err
		}
	}
	elements := r.values
	matches, err := r.locateInKey(r.Args[2])
	if err == nil {
		err = r.checkGrowth(len(elements), countOf(matches, packed.Array))
	}
	if err != nil {
		return err
	}
	depth := packed.Run(packed.Array, elements, len(texts)).Depth()
	var room [4]int
	added := perMatch(room[:], matches) // to the match's array, so far
	err = r.changeEach(matches, packed.Array, errNotAnArray, func(i int, m jsonpath.Match) error {
		at, length, rank := r.search.Location(m), r.doc.Len(m.Value), index
		if index == atEnd {
			rank = length
		} else if index < 0 {
			rank += length
		}
		switch {
		case rank < 0 || rank > length:
			return errBounds
		case at.Depth()+depth > packed.DepthMax:
			return errDepth
		case r.earlier[i] >= 0:
			added[i] = added[r.earlier[i]]
		}
		added[i] += len(texts)
		r.plan(document.Insert(r.inside(at, rank), elements, len(texts)))
		return r.Reply.Int(int64(length + added[i]))
	})
	return r.finish(err, event)
}

// perMatch returns a slice with a zero for each match, in the given room if that is enough.
func perMatch[E any](room []E, matches []jsonpath.Match) []E {
	if len(matches) > len(room) {
		return make([]E, len(matches))
	}
	return room
}

// A span is the ranks from one up to another, as they were before the command.
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// JSON.ARRPOP key [FORMAT format] [path [index]]
func arrPop(r *request) error {
	format, pathAt, err := r.popFormat()
	if err != nil {
		return err
	}
	index := -1
	if pathAt+1 < len(r.Args) {
		if given, err := integer(r.Args[pathAt+1]); err == nil { // Redis ignores any other
			index = given
		}
	}
	if jsonpath.IsLegacy(r.pathAt(pathAt)) && format != asTexts {
		return errFormatLegacy
	}
	matches, err := r.locateInKey(r.pathAt(pathAt))
	if err != nil {
		return err
	}
	var room [4]span
	popped := perMatch(room[:], matches) // of the match's array, so far: repeated pops at one index take neighbours
	err = r.changeEach(matches, packed.Array, errNotAnArray, func(i int, m jsonpath.Match) error {
		if r.earlier[i] >= 0 {
			popped[i] = popped[r.earlier[i]]
		}
		gone := &popped[i]
		length := r.doc.Len(m.Value) - gone.len()
		if length == 0 {
			return r.Reply.Null()
		}
		rank := elementRank(index, length)
		if gone.len() == 0 {
			*gone = span{rank, rank}
		}
		if rank < gone.from {
			gone.from--
		} else {
			rank, gone.to = gone.to, gone.to+1
		}
		r.plan(document.Remove(r.inside(r.search.Location(m), rank), 1))
		children := r.search.Children(m.Value, rank)
		_, element := children.Next()
		steps := 0
		if r.path.Legacy { // whose earlier replies are dropped, and so escape the limit on replies
			steps = r.doc.BytesOf(element)
		}
		if err := r.search.Spend(steps); err != nil {
			return err
		}
		return r.replyAs(format, element)
	})
	if err == nil && pathAt > 2 && len(r.edits) > 0 {
		r.EffectOf(r.Args[:2], r.Args[pathAt:]) // logs and replicas speak RESP2, which has no FORMAT
	}
	return r.finish(err, "json.arrpop")
}

// popFormat reads the option of JSON.ARRPOP, and returns the position of the path.
func (r *request) popFormat() (format replyFormat, pathAt int, err error) {
	if len(r.Args) < 4 || !resp.WordIs(r.Args[2], "FORMAT") {
		return asTexts, 2, nil
	}
	if format = replyFormats[string(r.Args[3])]; format == asOneText {
		return 0, 0, errReplyFormat
	} else if r.Reply.Proto != 3 && r.limited { // a Redis primary sends the option on
		return 0, 0, errFormatRESP2
	}
	return format, 4, nil
}

// JSON.ARRTRIM key path start stop
//
// stop is included.
func arrTrim(r *request) error {
	start, err := integer(r.Args[3])
	if err != nil {
		return err
	}
	stop, err := integer(r.Args[4])
	if err != nil {
		return err
	}
	matches, err := r.locateInKey(r.Args[2])
	if err != nil {
		return err
	}
	var room [4]span
	kept := perMatch(room[:], matches)
	err = r.changeEach(matches, packed.Array, errNotAnArray, func(i int, m jsonpath.Match) error {
		was := span{0, r.doc.Len(m.Value)}
		if r.earlier[i] >= 0 {
			was = kept[r.earlier[i]]
		}
		is := span{was.from + elementRank(start, was.len()), was.from + elementRank(stop, was.len()) + 1}
		if start >= was.len() || was.len() == 0 || is.len() <= 0 {
			is = span{was.from, was.from}
		}
		for _, cut := range [...]span{{was.from, is.from}, {is.to, was.to}} {
			if cut.len() > 0 {
				r.plan(document.Remove(r.inside(r.search.Location(m), cut.from), cut.len()))
			}
		}
		kept[i] = is
		return r.Reply.Int(int64(is.len()))
	})
	if err == nil && countOf(matches, packed.Array) > 0 {
		r.apply()
		r.Event(eventClass, "json.arrtrim", r.Key()) // also if nothing was cut
	}
	return err
}
