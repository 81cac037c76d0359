package browse

import (
	"bytes"
	"encoding/json"
	"fmt"

	"hyperkv/resp"
)

// documentType is what TYPE answers for a JSON document. The console passes a document on as text, and never decodes it:
// JavaScript would round large integers.
const documentType = "ReJSON-RL"

// documentPage shows a whole document. A document is not read if it is certainly too large.
func (r *reader) documentPage() error {
	errLarge := fmt.Errorf("the document has more than %d KiB of text; read parts of it with JSON.GET", ValueBytesMax>>10)
	if r.Bytes != nil && *r.Bytes > comparedBytesMax {
		return errLarge
	}
	v, err := r.do("JSON.GET", r.name)
	if r.Length = int64(len(v.Str)); err != nil {
		return err
	} else if r.Length > ValueBytesMax {
		return errLarge
	}
	text := r.cell(v.Str)
	var indented bytes.Buffer
	if json.Indent(&indented, v.Str, "", "  ") == nil && indented.Len() <= ValueBytesMax {
		text.Data, text.Bytes = indented.Bytes(), int64(indented.Len()) // the Digest stays that of the server's text
	}
	r.Rows = [][]Cell{{text}}
	return nil
}

// editDocument makes a document, or replaces the one that the user has seen.
func (l leader) editDocument(q *EditRequest) error {
	key := string(q.Key)
	command := []string{"JSON.SET", key, "$", string(q.Value)}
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
