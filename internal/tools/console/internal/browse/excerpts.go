package browse

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The server knows which words match, by stems, prefixes and fields. So a second query asks it to put a random tag around them,
// for the keys of the page only. No value has that tag, and the page gets positions in place of markup.

const (
	// excerptsMax bounds the excerpts of one match. Beyond matchFieldsMax, only vectors and texts with marks get one.
	excerptsMax = 2 * matchFieldsMax
	// leadBytes is about how much of a long text is shown before a mark, which thus lies in the first line of its column.
	leadBytes = 30
)

// An Excerpt is the part of an indexed value that is worth showing. A vector is written as numbers.
type Excerpt struct {
	// Field is the position in the schema.
	Field int `json:"field"`
	Cell
	// Offset is where Data begins in the value.
	Offset int `json:"offset"`
	// Marks are the beginnings and ends of the matching words in Data.
	Marks [][2]int `json:"marks,omitempty"`
}

func (c *Client) addExcerpts(p *preparedQuery, keys []string, matches []Match) error {
	fields := p.schema.fields
	if len(keys) == 0 || len(fields) == 0 {
		return nil
	}
	args := p.command("FT.SEARCH", "LIMIT", "0", itoa(matchesMax), "INKEYS", strconv.Itoa(len(keys)))
	args = append(append(args, keys...), "RETURN", strconv.Itoa(len(fields)))
	for _, f := range fields {
		args = append(args, f.name)
	}
	tag := "\x01" + rand.Text()
	v, err := c.search(append(args, "HIGHLIGHT", "TAGS", tag, tag)...)
	if err != nil && strings.Contains(err.Error(), "NOHL") {
		v, err = c.search(args...)
	}
	for i := 1; i+1 < len(v.Elems); i += 2 {
		row := slices.Index(keys, v.Elems[i].Text())
		for n := 0; row >= 0 && n < len(fields) && len(matches[row].Indexed) < excerptsMax; n++ {
			value, isVector := Field(v.Elems[i+1], fields[n].name), fields[n].kind == "VECTOR"
			if value.Kind == 0 || value.Null {
				continue
			} else if isVector {
				value.Str = fields[n].printVector(value.Str, p.schema.onJSON)
			}
			e := excerptOf(value.Str, []byte(tag))
			if e.Field = n; isVector || e.Marks != nil || len(matches[row].Indexed) < matchFieldsMax {
				matches[row].Indexed = append(matches[row].Indexed, e)
			}
		}
	}
	return err
}

// excerptOf takes a value in which a tag stands before and after each matching word, and returns the passage with the most of them.
func excerptOf(tagged, tag []byte) Excerpt {
	var text []byte
	var marks [][2]int
	isMarked := false
	for part := range bytes.SplitSeq(tagged, tag) {
		if isMarked {
			marks = append(marks, [2]int{len(text), len(text) + len(part)})
		}
		text, isMarked = append(text, part...), !isMarked
	}
	best, most := 0, 0
	for first, last := 0, 0; first < len(marks); first++ {
		for last < len(marks) && marks[last][0] < marks[first][0]+previewBytes/2 {
			last++
		}
		if last-first > most {
			best, most = marks[first][0], last-first
		}
	}
	from := 0
	if best > 2*leadBytes {
		from = runeStart(text, best-leadBytes)
		from += bytes.IndexByte(text[from:best], ' ') + 1
	}
	to := runeStart(text, min(from+previewBytes, len(text)))
	e := Excerpt{Cell: Cell{Data: bytes.Clone(text[from:to]), Bytes: int64(len(text))}, Offset: from}
	for _, m := range marks {
		if m[1] > from && m[0] < to {
			e.Marks = append(e.Marks, [2]int{max(m[0], from) - from, min(m[1], to) - from})
		}
	}
	return e
}

// runeStart moves a position back to the start of its character.
func runeStart(text []byte, position int) int {
	for i := position; i >= 0 && i < len(text) && i > position-utf8.UTFMax; i-- {
		if utf8.RuneStart(text[i]) {
			return i
		}
	}
	return position
}
