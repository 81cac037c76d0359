package json

import (
	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/resp"
)

// A replyFormat is the argument of FORMAT, which says how values are written in RESP3.
type replyFormat uint8

const (
	asOneText   replyFormat = iota // STRING: all matches in one JSON text
	asTexts                        // STRINGS: a JSON text for each match
	expandedTop                    // EXPAND1: null, booleans and numbers as RESP, the rest as JSON text
	expanded                       // EXPAND: all as RESP
)

var replyFormats = map[string]replyFormat{"STRING": asOneText, "STRINGS": asTexts, "EXPAND1": expandedTop, "EXPAND": expanded}

// checkReply refuses a reply that has outgrown its limit.
func (r *request) checkReply() error {
	if r.Reply.Len() > r.replyEnd {
		return errReplySize
	}
	return nil
}

// beginText returns the printer for a text, which endText writes as a reply.
func (r *request) beginText() *document.Printer {
	r.printer.Text, r.printer.BytesMax = r.printer.Text[:0], max(r.replyEnd-r.Reply.Len(), 1)
	return &r.printer
}

func (r *request) endText() error {
	if r.printer.Overflowed() {
		return errReplySize
	}
	return r.Reply.Bulk(r.printer.Text)
}

func (r *request) replyText(v packed.Value) error {
	r.beginText().Value(&r.doc, v)
	return r.endText()
}

// printMatches prints all matches as an array, or the first one alone.
func (r *request) printMatches(matches []jsonpath.Match, firstOnly bool) error {
	p := &r.printer
	if firstOnly {
		if len(matches) == 0 {
			return errNoPath
		}
		p.Value(&r.doc, matches[0].Value)
		return nil
	}
	p.Begin(packed.Array)
	for i := 0; i < len(matches) && !p.Overflowed(); i++ {
		p.Item(i)
		p.Value(&r.doc, matches[i].Value)
	}
	p.End(packed.Array, len(matches))
	return nil
}

func replyNumber(w *resp.Writer, v packed.Value) error {
	if n, ok := v.Int(); ok {
		return w.Int(n)
	}
	return w.Double(v.Float())
}

// replyAs writes one value in a format.
func (r *request) replyAs(format replyFormat, v packed.Value) error {
	switch kind := v.Kind(); {
	case format < expandedTop || format == expandedTop && kind >= packed.String:
		return r.replyText(v)
	case kind == packed.Boolean:
		return r.Reply.Bool(v.Bool())
	case kind == packed.Array:
		r.Reply.Array(r.doc.Len(v))
	case kind == packed.Object:
		r.Reply.Map(r.doc.Len(v))
	default:
		return r.replyScalar(v)
	}
	return r.replyItems(v, func(child packed.Value) error { return r.replyAs(format, child) })
}

// replyNested writes one value as JSON.RESP does: a container is an array that begins with its bracket.
func (r *request) replyNested(v packed.Value) error {
	switch v.Kind() {
	case packed.Boolean:
		return r.Reply.Simple(boolText(v.Bool()))
	case packed.Array:
		r.Reply.Array(1 + r.doc.Len(v))
		r.Reply.Simple("[")
	case packed.Object:
		r.Reply.Array(1 + 2*r.doc.Len(v))
		r.Reply.Simple("{")
	default:
		return r.replyScalar(v)
	}
	return r.replyItems(v, r.replyNested)
}

func boolText(b bool) string {
	if b {
		return "true"
	}
	return "false"
}

func (r *request) replyScalar(v packed.Value) error {
	switch v.Kind() {
	case packed.Null:
		return r.Reply.Null()
	case packed.String:
		r.Reply.Bulk(v.Text())
		return r.checkReply()
	}
	return replyNumber(r.Reply, v)
}

func (r *request) replyItems(container packed.Value, reply func(packed.Value) error) error {
	for children := r.doc.Children(container, 0); children.More(); {
		name, child := children.Next()
		if container.Kind() == packed.Object {
			r.Reply.Bulk(name)
		}
		if err := reply(child); err != nil {
			return err
		}
	}
	return r.checkReply()
}

// replyEach writes an array with a reply for each match.
func (r *request) replyEach(matches []jsonpath.Match, reply func(packed.Value) error) error {
	r.Reply.Array(len(matches))
	for _, m := range matches {
		if err := reply(m.Value); err != nil {
			return err
		}
	}
	return r.checkReply()
}
