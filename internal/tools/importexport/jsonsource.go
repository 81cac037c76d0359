package importexport

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"hyperkv/internal/rdb"
	"hyperkv/internal/search/lexicon"
	"hyperkv/internal/textenc"
	"hyperkv/internal/tools/migrate"
)

// A jsonSource is a file of the records that migrate.JSON writes. White space between and inside the records does not matter, and
// they may stand in one array, as jq leaves them.
type jsonSource struct {
	path  string
	size  int64
	stake stake
	r     reporter
}

// A jsonRecord is a key, a library, a search index or a dictionary.
type jsonRecord struct {
	Database   jsonInteger     `json:"database"`
	Key        *jsonText       `json:"key"`
	Type       string          `json:"type"`
	ExpiresAt  jsonDeadline    `json:"expires_at"`
	Idle       *jsonInteger    `json:"idle"`
	Frequency  *jsonInteger    `json:"frequency"`
	Value      json.RawMessage `json:"value"`
	Library    *jsonText       `json:"library"`
	Index      *jsonText       `json:"index"`
	Arguments  []jsonText      `json:"arguments"`
	Aliases    []jsonText      `json:"aliases"`
	Synonyms   [][]jsonText    `json:"synonyms"`
	Dictionary *jsonText       `json:"dictionary"`
	Words      []jsonText      `json:"words"`
	// First and Last mark the ends of an export. Either promises the other.
	First bool `json:"first"`
	Last  bool `json:"last"`
}

// jsonHeadBytes is how far firstMark looks.
const jsonHeadBytes = 4 << 10

// firstMark is the first byte of a text file that is no white space; 0 if there is none.
func firstMark(path string) byte {
	file, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(textenc.NewReader(file, textenc.Encoding{}), jsonHeadBytes)) // Copy reports an error
	if head = bytes.TrimSpace(head); len(head) == 0 {
		return 0
	}
	return head[0]
}

// isJSON also takes a file by its name: the export of an empty dataset has no byte.
func isJSON(path string) bool {
	mark := firstMark(path)
	return mark == '{' || mark == '[' || strings.HasSuffix(strings.ToLower(path), ".jsonl")
}

// Copy implements migrate.Source.
func (s *jsonSource) Copy(ctx context.Context, t migrate.Target) error {
	file, err := os.Open(s.path)
	if err != nil {
		return err
	}
	defer file.Close()
	s.r.progress.Expect(s.size)
	lines := &lineCounter{Reader: textenc.Checked(textenc.NewReader(s.r.progress.Reader(file), textenc.Encoding{}))}
	decoder, encoder := json.NewDecoder(lines), newValueEncoder()
	inArray := firstMark(s.path) == '['
	if inArray {
		_, _ = decoder.Token() // the bracket
	}
	for records := 0; ctx.Err() == nil; records++ {
		if inArray && !decoder.More() {
			if _, err := decoder.Token(); err != nil {
				return fmt.Errorf("%s: the array of records has no end", s.path)
			}
			inArray = false
		}
		decoder.More() // which skips the white space before the record
		line := lines.lineAt(decoder.InputOffset())
		var text json.RawMessage
		if err := decoder.Decode(&text); err == io.EOF {
			return s.checkEnd(file, records, encoder.openExports)
		} else if errors.Is(err, textenc.ErrInvalid) || errors.Is(err, textenc.ErrNUL) {
			return fmt.Errorf(`%s:%d: the record is not UTF-8: save the file as UTF-8, and write other bytes as {"base64": string}`, s.path, lines.lineAt(lines.read))
		} else if err != nil {
			return fmt.Errorf("%s:%d: the record is no JSON: %w", s.path, line, err)
		}
		hand, err := encoder.encodeRecord(text)
		if err != nil {
			return fmt.Errorf("%s:%d: %w", s.path, lines.lineAt(decoder.InputOffset()-int64(len(text))), err)
		}
		if err := hand(t); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// checkEnd is called at the end of the file.
func (s *jsonSource) checkEnd(file *os.File, records, openExports int) error {
	if openExports != 0 {
		lost, mark := "end", "first"
		if openExports < 0 {
			lost, mark = "beginning", "last"
		}
		return fmt.Errorf("%s is an export that has lost its %s. If records were removed on purpose, also remove the member %q from the record that has it", s.path, lost, mark)
	}
	if info, err := file.Stat(); err == nil && info.Size() != s.size && s.stake != nothingAtStake {
		return fmt.Errorf("%s has changed while it was read", s.path)
	}
	if records == 0 {
		return s.stake.reportEmpty(s.path, s.r)
	}
	return nil
}

// writeRDB implements rdbWriter.
func (s *jsonSource) writeRDB(ctx context.Context, out io.Writer) error {
	return writeReadingTwice(ctx, s, out, s.r)
}

// databaseMax is the highest number that a database of any server can have.
const databaseMax = 1<<16 - 1

// encodeRecord checks a record, and returns what hands it to a target. That is valid until the next record.
func (e *valueEncoder) encodeRecord(text []byte) (hand func(migrate.Target) error, err error) {
	var r jsonRecord
	if err := decodeStrictly(text, &r); err != nil {
		return nil, err
	}
	if r.First {
		e.openExports++
	}
	if r.Last {
		e.openExports--
	}
	switch {
	case r.Dictionary != nil || r.Words != nil:
		return r.handDictionary()
	case r.Index != nil || r.Arguments != nil || r.Aliases != nil || r.Synonyms != nil:
		return r.handIndex()
	case r.Library != nil && r.Key == nil && r.Value == nil:
		return func(t migrate.Target) error { return t.Library(*r.Library) }, nil
	case r.Library != nil || r.Key == nil || r.Type == "" || r.Value == nil || string(r.Value) == "null":
		return nil, errors.New(`a record needs "key", "type" and "value", or only "library"`)
	case r.Database > databaseMax:
		return nil, fmt.Errorf("there is no database %d", r.Database)
	}
	k := &rdb.Key{Database: int(r.Database), Name: *r.Key, Deadline: int64(r.ExpiresAt), Idle: r.Idle.or(-1), Frequency: int(min(r.Frequency.or(-1), 255))}
	var raw []byte
	if k.Type, raw, err = e.encodeValue(strings.ToLower(r.Type), r.Value); err != nil {
		return nil, fmt.Errorf("the key %.64q: %w", k.Name, err)
	}
	return func(t migrate.Target) error {
		if raw == nil {
			return nil // an empty collection is no key
		}
		return t.Key(k, raw)
	}, nil
}

func (r *jsonRecord) handIndex() (func(migrate.Target) error, error) {
	if r.Index == nil || len(r.Arguments) == 0 || r.Key != nil || r.Library != nil || r.Value != nil {
		return nil, errors.New(`the record of a search index needs "index" and "arguments", and has no "key", "value" or "library"`)
	}
	x := rdb.Index{Name: string(*r.Index)}
	for _, arg := range r.Arguments {
		x.Args = append(x.Args, string(arg))
	}
	for _, alias := range r.Aliases {
		x.Aliases = append(x.Aliases, string(alias))
	}
	var words []lexicon.Pair
	for _, group := range r.Synonyms {
		for i := 1; i < len(group); i++ {
			words = append(words, lexicon.Pair{Key: group[0], Value: group[i]})
		}
	}
	return r.handDefinition(x, words)
}

func (r *jsonRecord) handDictionary() (func(migrate.Target) error, error) {
	if r.Dictionary == nil || len(r.Words) == 0 || r.Key != nil || r.Library != nil || r.Value != nil || r.Index != nil {
		return nil, errors.New(`the record of a dictionary needs "dictionary" and "words", and has no "key", "value", "library" or "index"`)
	}
	var words []lexicon.Pair
	for _, word := range r.Words {
		words = append(words, lexicon.Pair{Key: word})
	}
	return r.handDefinition(rdb.Index{Name: string(*r.Dictionary)}, words)
}

func (r *jsonRecord) handDefinition(x rdb.Index, words []lexicon.Pair) (_ func(migrate.Target) error, err error) {
	if r.Database > databaseMax {
		return nil, fmt.Errorf("there is no database %d", r.Database)
	}
	x.Database = int(r.Database)
	x.Words, err = x.Words.With(words)
	return func(t migrate.Target) error { return t.Index(x) }, err
}

// A lineCounter knows the lines of what has been read through it.
type lineCounter struct {
	io.Reader
	read   int64
	ends   []int64 // the offsets of the line ends that lineAt has not passed
	passed int
}

func (c *lineCounter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	for at := 0; ; at++ {
		next := bytes.IndexByte(p[at:n], '\n')
		if next < 0 {
			break
		}
		at += next
		c.ends = append(c.ends, c.read+int64(at))
	}
	c.read += int64(n)
	return n, err
}

// lineAt is the number of the line of an offset. The offsets must not fall.
func (c *lineCounter) lineAt(offset int64) int {
	for len(c.ends) > 0 && c.ends[0] < offset {
		c.ends, c.passed = c.ends[1:], c.passed+1
	}
	return c.passed + 1
}
