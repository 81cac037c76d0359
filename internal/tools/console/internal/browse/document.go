package browse

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"hyperkv/internal/quantity"
	"hyperkv/internal/textenc"
	"hyperkv/resp"
)

// documentType is what TYPE answers for a JSON document. The console passes a document on as text, and never decodes it:
// JavaScript would round large integers.
const documentType = "ReJSON-RL"

// documentMemoryMax is the memory above which a document is taken to have more text than TransferBytesMax, and is not read.
const documentMemoryMax = 8 * TransferBytesMax

var errLargeDocument = fmt.Errorf("the document is too large (the limit is %s of text); read parts of it with JSON.GET", quantity.Bytes(TransferBytesMax))

func (l leader) documentText(key string) (resp.Value, error) {
	v, err := l.do("JSON.GET", key)
	if errors.Is(err, errLongReply) {
		err = errLargeDocument
	}
	return v, err
}

// documentPage shows a whole document. Above ValueBytesMax its Cell is cut, and the page gets the text by Fetch.
func (r *reader) documentPage() error {
	if r.Bytes != nil && *r.Bytes > documentMemoryMax {
		return errLargeDocument
	}
	v, err := r.documentText(r.name)
	if r.Length = int64(len(v.Str)); err != nil {
		return err
	}
	text := r.cell(v.Str)
	var indented bytes.Buffer
	if r.Length <= ValueBytesMax && json.Indent(&indented, v.Str, "", "  ") == nil && indented.Len() <= ValueBytesMax {
		text.Data, text.Bytes = indented.Bytes(), int64(indented.Len()) // the Digest stays that of the server's text
	}
	r.Rows = [][]Cell{{text}}
	return nil
}

// editDocument makes a document, or replaces the one that the user has seen.
func (l leader) editDocument(q *EditRequest) error {
	key := string(q.Key)
	command := []string{"JSON.SET", key, "$", withoutBOM(q.Value)}
	if q.Action == "create" {
		v, err := l.do(append(command, "NX")...)
		if err == nil && v.Null {
			return errExists
		}
		return err
	} else if q.Action != "change" {
		return fmt.Errorf("%w: a document has no action %q", ErrRequest, q.Action)
	}
	p := plan{commands: [][]string{command}, conditions: []condition{
		{[]string{"TYPE", key}, func(v resp.Value) bool { return v.Text() == documentType }, errGone},
		{[]string{"JSON.GET", key}, func(v resp.Value) bool { return q.hasSeen(v.Str) }, errChanged},
	}}
	_, err := l.transact(key, func(l leader) ([][]string, error) { return l.prepare(q, p) })
	return err
}

// withoutBOM returns the text of a file that may begin with a byte order mark, in UTF-8. Damaged UTF-16 stays as it is, and
// the server refuses it.
func withoutBOM(file []byte) string {
	text, err := textenc.Decode(file)
	if err != nil {
		return string(file)
	}
	return string(text)
}
