package document

import "hyperkv/internal/json/packed"

// pieceBytes is how much of a string is escaped at once, and how much text a Printer gathers for Flush.
const pieceBytes = 32 << 10

// A Printer appends JSON text to Text. With the zero Layout the text is compact.
type Printer struct {
	Text []byte
	Layout
	// BytesMax, unless it is 0, is the length beyond which the Printer gives up; see Overflowed.
	BytesMax int
	// Flush, if set, is handed the text in pieces. The last piece stays in Text.
	Flush func(piece []byte)

	depth int
}

// A Layout is the white space of a text: Newline and one Indent per level before each item, and Space behind each name.
type Layout struct{ Indent, Newline, Space []byte }

// Overflowed reports whether the text is too long, and may be incomplete.
func (p *Printer) Overflowed() bool { return p.BytesMax > 0 && len(p.Text) > p.BytesMax }

// proceeds is asked between the parts of a text, so that no part takes long.
func (p *Printer) proceeds() bool {
	if p.Flush != nil && len(p.Text) >= pieceBytes {
		p.Flush(p.Text)
		p.Text = p.Text[:0]
	}
	return !p.Overflowed()
}

// Value prints a value of a document.
func (p *Printer) Value(d *Document, v packed.Value) {
	switch kind := v.Kind(); kind {
	case packed.Null:
		p.Text = append(p.Text, "null"...)
	case packed.Boolean:
		if v.Bool() {
			p.Text = append(p.Text, "true"...)
		} else {
			p.Text = append(p.Text, "false"...)
		}
	case packed.Integer, packed.Float:
		p.Text = v.AppendNumberText(p.Text)
	case packed.String:
		p.string(v.Text())
	default:
		p.Begin(kind)
		count := 0
		for children := d.Children(v, 0); children.More() && p.proceeds(); count++ {
			name, child := children.Next()
			if p.Item(count); kind == packed.Object {
				p.Name(name)
			}
			p.Value(d, child)
		}
		p.End(kind, count)
	}
}

func (p *Printer) string(text []byte) {
	p.Text = append(p.Text, '"')
	for len(text) > pieceBytes {
		if p.Text, text = packed.AppendEscaped(p.Text, text[:pieceBytes]), text[pieceBytes:]; !p.proceeds() {
			return
		}
	}
	p.Text = append(packed.AppendEscaped(p.Text, text), '"')
}

// Begin opens an array or object. Each of its items begins with Item, and End closes it.
func (p *Printer) Begin(kind packed.Kind) {
	p.depth++
	p.Text = append(p.Text, "[{"[kind-packed.Array])
}

// Item begins the item with a rank.
func (p *Printer) Item(rank int) {
	if rank > 0 {
		p.Text = append(p.Text, ',')
	}
	if len(p.Newline)+len(p.Indent) > 0 {
		p.newLine()
	}
}

// Name prints the name of a member.
func (p *Printer) Name(name []byte) {
	p.string(name)
	p.Text = append(append(p.Text, ':'), p.Space...)
}

// End closes a container that has so many items.
func (p *Printer) End(kind packed.Kind, count int) {
	if p.depth--; count > 0 && len(p.Newline)+len(p.Indent) > 0 {
		p.newLine()
	}
	p.Text = append(p.Text, "]}"[kind-packed.Array])
}

func (p *Printer) newLine() {
	if !p.Overflowed() {
		p.Text = append(p.Text, p.Newline...)
	}
	for i := 0; i < p.depth && !p.Overflowed(); i++ {
		p.Text = append(p.Text, p.Indent...)
	}
}
