package document

import (
	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/rdb"
)

// gatheredBytesMax is the largest document whose text Save gathers, so that it can be compressed.
const gatheredBytesMax = 256 << 10

// Save writes the document as a value of an RDB file, which jsonrdb.Read reads. A text of more than textBytesMax is
// written as several texts, which only HyperKV reads.
//
// A large document is printed twice, since its length has to come first. It is never held whole: step is called after each piece.
func (d *Document) Save(w *rdb.Writer, textBytesMax int, step func() bool) {
	printTo := func(flush func([]byte)) {
		p := Printer{Text: d.scratch[:0], Flush: flush}
		p.Value(d, d.Root())
		d.scratch = p.Text
		if flush != nil {
			flush(p.Text)
		}
	}
	if d.Bytes() <= gatheredBytesMax && !d.chunks.Paged() {
		m := w.Module(jsonrdb.RedisModule)
		printTo(nil)
		m.Text(d.scratch)
		m.End()
		return
	}
	length := 0
	if printTo(func(piece []byte) { length += len(piece) }); length > textBytesMax {
		m := w.Module(jsonrdb.PiecesModule)
		printTo(func(piece []byte) { m.Text(piece); step() })
		m.End()
		return
	}
	m := w.Module(jsonrdb.RedisModule)
	m.BeginText(length)
	printTo(func(piece []byte) { m.Piece(piece); step() })
	m.End()
}
