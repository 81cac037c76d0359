package rdb

// A TextReader reads one text in pieces, so that a long text is never in memory as a whole. The pieces are the same whether the
// text is compressed or not. Its Reader is not used until the text has ended.
type TextReader struct {
	// Len is the length of the whole text.
	Len int

	r    *Reader
	left int // bytes that Next has yet to return
	// digits is the text if that is stored as an integer.
	digits []byte
	// Of a compressed text: storedLeft bytes have yet to be read, and Reader.plain has the bytes that follow from given on.
	isCompressed      bool
	storedLeft, given int
}

const (
	// PieceBytes is the length of each piece but the last.
	PieceBytes = 192 << 10
	// longTextBytesMax keeps sums of lengths from overflowing.
	longTextBytesMax = 1 << 50
)

// OpenText begins a text of any length.
func (r *Reader) OpenText() (TextReader, error) {
	first, err := r.Byte()
	if err != nil {
		return TextReader{}, err
	}
	t := TextReader{r: r, isCompressed: first == lengthEncoded|encodedLZF}
	var stored, length uint64
	switch {
	case t.isCompressed:
		if stored, err = r.Length(); err == nil {
			length, err = r.Length()
		}
	case first >= lengthEncoded:
		r.at--
		t.digits, err = r.Text()
		length = uint64(len(t.digits))
	default:
		r.at--
		stored, err = r.Length()
		length = stored
	}
	switch {
	case err != nil:
		return TextReader{}, err
	case stored|length > longTextBytesMax, r.src == nil && stored > uint64(len(r.buf)-r.at),
		t.isCompressed && (length > stored*lzfRatioMax || length == 0 && stored > 0):
		return TextReader{}, corrupt("a text of %d bytes in %d at %d", length, stored, r.Offset())
	case t.isCompressed:
		r.plain = r.plain[:0]
	}
	t.Len, t.left, t.storedLeft = int(length), int(length), int(stored)
	return t, nil
}

// More reports whether a piece is left.
func (t *TextReader) More() bool { return t.left > 0 }

// Next returns a piece, which is borrowed until the next call.
func (t *TextReader) Next() ([]byte, error) {
	n := min(t.left, PieceBytes)
	switch t.left -= n; {
	case t.digits != nil:
		return t.digits, nil
	case t.isCompressed:
		return t.expand(n)
	}
	t.storedLeft -= n
	return t.r.take(uint64(n))
}

// expand returns the next n bytes of a compressed text.
func (t *TextReader) expand(n int) ([]byte, error) {
	r := t.r
	if unneeded := t.given - lzfDistanceMax; unneeded > 0 {
		r.plain, t.given = append(r.plain[:0], r.plain[unneeded:]...), lzfDistanceMax
	}
	end, ok := t.given+n, true
	for ok && len(r.plain) < end {
		stored, err := r.take(uint64(min(t.storedLeft, readBytesMin)))
		if err != nil {
			return nil, err
		}
		used, gained := lzfSpan(stored, end-len(r.plain))
		r.at, t.storedLeft = r.at-len(stored)+used, t.storedLeft-used
		r.plain, ok = lzfExpand(r.plain, stored[:used], gained)
		ok = ok && used > 0
	}
	if !ok || t.left == 0 && (t.storedLeft > 0 || len(r.plain) > end) {
		return nil, corrupt("a text that does not decompress at %d", r.Offset())
	}
	t.given = end
	return r.plain[end-n : end], nil
}

// skip passes over what is left.
func (t *TextReader) skip() error {
	left := t.storedLeft
	if t.left, t.storedLeft = 0, 0; left == 0 {
		return nil
	}
	return t.r.passOver(uint64(left))
}

// passOver takes n bytes that nobody needs at once.
func (r *Reader) passOver(n uint64) error {
	for ; n > PieceBytes && r.kept < 0; n -= PieceBytes {
		if _, err := r.take(PieceBytes); err != nil {
			return err
		}
	}
	_, err := r.take(n)
	return err
}

// A LongStringTaker is a Visitor that takes a long string in pieces, if that comes from a source. It has to read all of them.
type LongStringTaker interface {
	LongString(*TextReader) error
}

// longString shows a string to a Visitor that is also a taker.
func (r *Reader) longString(v Visitor, taker LongStringTaker) error {
	t, err := r.OpenText()
	switch {
	case err != nil:
		return err
	case t.Len > textBytesMax:
		return corrupt("a text of %d bytes at %d", t.Len, r.Offset())
	case t.Len > PieceBytes:
		return taker.LongString(&t)
	}
	text, err := t.Next()
	if err != nil {
		return err
	}
	return v.String(text)
}
