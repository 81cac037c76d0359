package browse

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

const (
	// ValueBytesMax is the page of a string, and the longest string or element that is shown whole and can be edited.
	ValueBytesMax = 512 << 10
	// rowsMax is the page of a collection. A collection of large elements has pages of about pageBytes.
	rowsMax   = 100
	pageBytes = 1 << 20
	// shownBytesMax bounds the elements of a page. Further elements are cut at previewBytes.
	shownBytesMax = 4 << 20
	previewBytes  = 256
	// streamFieldsMax bounds the fields that are shown of a stream entry.
	streamFieldsMax = 100
	// namesMax bounds the Names of a request.
	namesMax = 4
)

// A ReadRequest asks for one page of a key's value.
type ReadRequest struct {
	Database int
	Key      []byte
	// Cursor is the Next of the page before, empty for the first page.
	Cursor string
	// Pattern searches the fields of a hash, or the members of a set or a sorted set. Names are found too, whether or not they
	// match the Pattern. In a stream, the first name is the ID of the entry to read.
	Pattern []byte
	Names   [][]byte
	// TypeOnly asks only whether the key exists.
	TypeOnly bool
}

// A Key is what is known of a key, with one page of its value.
type Key struct {
	Type string `json:"type"` // "none" if the key does not exist
	// TTLMillis is -1 without a TTL. TTLMillis and Bytes are nil if the user may not ask for them.
	TTLMillis *int64 `json:"ttlMillis"`
	Bytes     *int64 `json:"bytes"`
	Encoding  string `json:"encoding,omitempty"`
	// Length counts the bytes of a string or of a document's text, or the elements of a collection.
	Length int64 `json:"length"`
	Shard  int   `json:"shard"`
	// Slot and Leader are set in a cluster, and Merge at a site.
	Slot   *int   `json:"slot,omitempty"`
	Leader string `json:"leader,omitempty"`
	Merge  *Merge `json:"merge,omitempty"`
	// Version is what an edit of the whole key names.
	Version Version `json:"version"`

	// Rows are, by type: string [page]; hash [field, value]; list [index, element]; set [member]; zset [member, score];
	// stream [ID, field, value, …]; JSON document [text]; suggestions [text, payload]; a filter or sketch [name, number].
	Rows [][]Cell `json:"rows"`
	// Next is the cursor of the next page, empty after the last page.
	Next string `json:"next"`
	// Matches counts the rows of all pages, if the members were sorted. Otherwise members are Unordered, and about Scanned
	// of them were visited for this page.
	Matches   *int64 `json:"matches,omitempty"`
	Unordered bool   `json:"unordered,omitempty"`
	Scanned   int64  `json:"scanned,omitempty"`
	// Problem says why the page is missing.
	Problem string `json:"problem,omitempty"`
}

// Merge is how a key is merged between sites.
type Merge struct {
	Type string `json:"type"`
	// Metadata is the reply of CRDT.DEBUG, nil if the user may not run that.
	Metadata []string `json:"metadata"`
}

// A Cell is a name or a value. Data is cut if it is shorter than Bytes; otherwise Digest identifies it for an edit.
type Cell struct {
	Data   []byte `json:"data"`
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest,omitempty"`
	// RowDigest is set for the index of a list element and the ID of a stream entry. It identifies the whole element or entry, cut or not.
	RowDigest string `json:"rowDigest,omitempty"`
	// ExpiresAtMillis and TTLMillis are set for a field or a member of a set. ExpiresAtMillis is -1 without a TTL.
	ExpiresAtMillis int64 `json:"expiresAtMillis,omitempty"`
	TTLMillis       int64 `json:"ttlMillis,omitempty"`
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// entryDigest identifies the fields and values of a stream entry.
func entryDigest(entry resp.Value) string {
	var digests []byte
	for _, e := range at(entry, 1).Elems {
		digests = append(digests, digest(e.Str)...)
	}
	return digest(digests)
}

// A reader reads one page.
type reader struct {
	leader
	Key
	name, cursor string
	pattern      []byte
	names        [][]byte
	count        int64 // rows that are asked for
	shownBytes   int
}

// kinds says how the length and a page of each type are read.
var kinds = map[string]struct {
	length string
	page   func(*reader) error
}{
	"string": {"STRLEN", (*reader).stringPage},
	"hash":   {"HLEN", (*reader).hashPage},
	"list":   {"LLEN", (*reader).listPage},
	"set":    {"SCARD", (*reader).memberRows},
	"zset":   {"ZCARD", (*reader).sortedSetPage},
	"stream": {"XLEN", (*reader).streamPage},

	suggestionsType: {"FT.SUGLEN", (*reader).suggestionsPage},
}

// Read describes a key. A value that the user may not read is a Problem of the answer, not an error.
func Read(c *Client, q ReadRequest) (*Key, error) {
	if len(q.Pattern) > patternBytesMax || len(q.Names) > namesMax {
		return nil, fmt.Errorf("%w: a search has up to %d bytes and %d names", ErrRequest, patternBytesMax, namesMax)
	}
	l, err := c.open(q.Database, q.Key)
	if err != nil {
		return nil, err
	}
	r := &reader{leader: l, name: string(q.Key), cursor: q.Cursor, pattern: q.Pattern, names: q.Names}
	v, err := l.do("TYPE", r.name)
	if err != nil {
		return nil, err
	}
	if r.Type = v.Text(); r.Type == "none" || q.TypeOnly {
		return &r.Key, nil
	}
	r.Version = r.version(r.name, r.Type) // before the page, so that a change in between fails an edit
	r.describe()
	if err := r.readPage(); err != nil {
		r.Rows, r.Problem = nil, "The value cannot be shown: "+err.Error()
	}
	return &r.Key, nil
}

func (r *reader) describe() {
	if v, ok := r.optional("PTTL", r.name); ok {
		r.TTLMillis = &v.Int
	}
	if v, ok := r.optional("MEMORY", "USAGE", r.name); ok {
		r.Bytes = &v.Int
	}
	encoding, _ := r.optional("OBJECT", "ENCODING", r.name)
	r.Encoding = encoding.Text()
	r.Shard, _ = r.Locate([]byte(r.name))
	if r.Cluster != nil {
		r.Slot, r.Leader = new(slot.Of([]byte(r.name))), topology.Name(r.node)
	}
	if r.Site {
		kind, _ := r.optional("CRDT.TYPE", r.name)
		r.Merge = &Merge{Type: kind.Text()}
		lines, _ := r.optional("CRDT.DEBUG", r.name)
		for _, line := range lines.Elems {
			r.Merge.Metadata = append(r.Merge.Metadata, line.Text())
		}
	}
}

func (r *reader) readPage() error {
	if r.Type == documentType {
		return r.documentPage()
	}
	if command, ok := summaries[r.Type]; ok {
		return r.summaryPage(command)
	}
	kind, known := kinds[r.Type]
	if !known {
		return fmt.Errorf("the console has no view for the type %s", r.Type)
	}
	length, err := r.do(kind.length, r.name)
	if err != nil {
		return err
	}
	r.Length, r.count = length.Int, rowsMax
	if r.Bytes != nil && r.Length > 0 {
		r.count = min(max(pageBytes/max(*r.Bytes/r.Length, 1), 1), rowsMax)
	}
	if err = kind.page(r); errors.Is(err, errLongReply) && r.count > 1 { // a huge element is among small ones
		r.Rows, r.count = nil, 1
		err = kind.page(r)
	}
	return err
}

// cell copies an element, or as much of it as the page has room for.
func (r *reader) cell(data []byte) Cell {
	if len(data) > previewBytes && !r.fits(int64(len(data))) {
		return Cell{Data: bytes.Clone(data[:previewBytes]), Bytes: int64(len(data))}
	}
	r.shownBytes += len(data)
	return Cell{Data: bytes.Clone(data), Bytes: int64(len(data)), Digest: digest(data)}
}

func (r *reader) fits(size int64) bool {
	return size <= ValueBytesMax && r.shownBytes+int(size) <= shownBytesMax
}

// span returns the positions of a page of count bytes or elements, and sets Next.
func (r *reader) span(count int64) (first int64, from, to string, err error) {
	first, err = strconv.ParseInt(cmp.Or(r.cursor, "0"), 10, 62)
	if err != nil || first < 0 {
		return 0, "", "", fmt.Errorf("%w: the cursor is not a position", ErrRequest)
	}
	if r.Next = ""; first+count < r.Length {
		r.Next = itoa(first + count)
	}
	return first, itoa(first), itoa(first + count - 1), nil
}

func (r *reader) stringPage() error {
	_, from, to, err := r.span(ValueBytesMax)
	if err != nil {
		return err
	}
	v, err := r.do("GETRANGE", r.name, from, to)
	r.Rows = [][]Cell{{r.cell(v.Str)}}
	return err
}

func (r *reader) listPage() error {
	first, from, to, err := r.span(r.count)
	if err != nil {
		return err
	}
	v, err := r.do("LRANGE", r.name, from, to)
	for i, element := range v.Elems {
		index := r.cell([]byte(itoa(first + int64(i))))
		index.RowDigest = digest(element.Str)
		r.Rows = append(r.Rows, []Cell{index, r.cell(element.Str)})
	}
	return err
}

func (r *reader) sortedSetPage() error {
	if len(r.pattern) > 0 || len(r.names) > 0 {
		return r.memberRows()
	}
	_, from, to, err := r.span(r.count)
	if err != nil {
		return err
	}
	v, err := r.do("ZRANGE", r.name, from, to, "WITHSCORES")
	for e := v.Elems; len(e) >= 2; e = e[2:] {
		r.Rows = append(r.Rows, []Cell{r.cell(e[0].Str), r.cell(e[1].Str)})
	}
	return err
}

// hashPage asks for the length of each value first, so that a huge value is never copied.
func (r *reader) hashPage() error {
	if err := r.memberRows(); err != nil {
		return err
	}
	for i, row := range r.Rows {
		value := Cell{}
		if field := string(row[0].Data); row[0].Digest != "" {
			length, _ := r.optional("HSTRLEN", r.name, field)
			if value.Bytes = length.Int; length.Int <= previewBytes || r.fits(length.Int) {
				v, err := r.do("HGET", r.name, field)
				if err != nil {
					return err
				}
				value = r.cell(v.Str)
			}
		}
		r.Rows[i] = append(row, value)
	}
	return nil
}

// streamPage goes from the newest entry to the oldest.
func (r *reader) streamPage() error {
	end, start := "+", "-"
	if len(r.names) > 0 {
		end, start = string(r.names[0]), string(r.names[0])
	}
	if r.cursor != "" {
		end = "(" + r.cursor
	}
	v, err := r.do("XREVRANGE", r.name, end, start, "COUNT", itoa(r.count))
	for _, entry := range v.Elems {
		row, pairs := []Cell{r.cell(at(entry, 0).Str)}, at(entry, 1).Elems
		row[0].RowDigest = entryDigest(entry)
		for _, e := range pairs[:min(len(pairs), 2*streamFieldsMax)] {
			row = append(row, r.cell(e.Str))
		}
		if more := len(pairs)/2 - streamFieldsMax; more > 0 {
			row = append(row, r.cell([]byte("…")), r.cell(fmt.Appendf(nil, "%d more fields", more)))
		}
		r.Rows = append(r.Rows, row)
	}
	if int64(len(v.Elems)) == r.count && r.Length > r.count {
		r.Next = lastID(v)
	}
	return err
}

func lastID(entries resp.Value) string { return at(entries.Elems[len(entries.Elems)-1], 0).Text() }
