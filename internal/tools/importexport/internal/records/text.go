package records

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"hyperkv/internal/textenc"
)

// sampleBytes is how much of a text is looked at to detect its format.
const sampleBytes = 64 << 10

// decompress returns the content of a file, which may be gzipped.
func decompress(file io.Reader, name string) (*bufio.Reader, error) {
	raw := bufio.NewReader(file)
	if head, _ := raw.Peek(2); string(head) != "\x1f\x8b" { // the next read has the error
		return raw, nil
	}
	unzipped, err := gzip.NewReader(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, readError(err))
	}
	return bufio.NewReader(unzipped), nil
}

// decode returns the text of a file, which may be compressed, in UTF-8 without a byte order mark. The text is not checked.
func (in *Input) decode(file io.Reader, name string) (io.Reader, error) {
	raw, err := decompress(file, name)
	if err != nil {
		return nil, err
	}
	return textenc.NewReader(raw, in.options.Encoding), nil
}

// readText is decode for one reading of the records. The reader fails at the first byte that is no text.
func (in *Input) readText(file io.Reader, name string) (*bufio.Reader, error) {
	text, err := in.decode(in.options.Count(file), name)
	if err != nil {
		return nil, err
	}
	return bufio.NewReaderSize(textenc.Checked(text), sampleBytes), nil
}

func readError(err error) error {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the compressed file is cut short")
	case errors.Is(err, textenc.ErrInvalid):
		return errors.New("the line is not valid in the encoding of the file's byte order mark, else of --encoding, else UTF-8: " +
			"pass the right encoding, such as --encoding windows-1252, or save the file as UTF-8")
	case errors.Is(err, textenc.ErrNUL):
		return errors.New("there is a NUL byte: this is not a text file, or it is UTF-16 without a byte order mark and needs --encoding utf-16le or utf-16be")
	}
	return err
}

// errLong is what a lineReader returns at the bound.
var errLong = fmt.Errorf("longer than %d MiB", recordBytesMax>>20)

// A lineReader feeds the decoders of CSV and JSON, which have no bound on a record. Each Read ends at the end of a line, so a decoder
// does not read ahead, and place tells where the decoder is. CRLF and CR become LF.
type lineReader struct {
	text *bufio.Reader
	// place is that of the last byte that was read, and isAtEnd reports whether that byte ended its line.
	place   Place
	isAtEnd bool
	// size counts the bytes of the current record. The caller sets it to 0 before each record.
	size int
	// err is errLong, or a failure of the text with its place. It stays nil at the end of the text.
	err error
}

func newLineReader(text *bufio.Reader, name string) *lineReader {
	return &lineReader{text: text, place: Place{File: name}, isAtEnd: true}
}

func (r *lineReader) Read(p []byte) (int, error) {
	if r.err == nil && r.size > recordBytesMax {
		r.err = errLong
	}
	if r.err != nil || len(p) == 0 {
		return 0, r.err
	}
	_, err := r.text.Peek(1)
	if err == io.EOF {
		return 0, err
	}
	if r.isAtEnd {
		r.place.Line++
	}
	if err != nil {
		r.err = r.place.Errorf("%w", readError(err))
		return 0, r.err
	}
	piece, _ := r.text.Peek(min(len(p), r.text.Buffered(), recordBytesMax+1-r.size))
	end := bytes.IndexAny(piece, "\r\n")
	if r.isAtEnd = end >= 0; r.isAtEnd {
		piece = piece[:end+1]
	}
	n, _ := r.text.Read(p[:len(piece)]) // from the buffer
	if r.size += n; p[n-1] == '\r' {
		p[n-1] = '\n'
		if next, _ := r.text.Peek(1); string(next) == "\n" { // the next read has the error
			_, _ = r.text.Discard(1)
		}
	}
	return n, nil
}
