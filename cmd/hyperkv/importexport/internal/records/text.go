package records

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"hyperkv/internal/config"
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

// decode returns the text of a file, which may be compressed, in UTF-8 without a byte order mark. checkText has to follow.
func decode(file io.Reader, name string, isWindows1252 bool) (*bufio.Reader, error) {
	raw, err := decompress(file, name)
	if err != nil {
		return nil, err
	} else if isWindows1252 {
		return bufio.NewReaderSize(&windows1252Reader{source: raw}, sampleBytes), nil
	}
	return bufio.NewReaderSize(config.TextReader(raw), sampleBytes), nil
}

func readError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the compressed file is cut short")
	}
	return err
}

// checkText returns an error with the line of the first byte that is no text. The text begins at start.
func checkText(text []byte, start Place) error {
	if utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 {
		return nil
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(text[at:])
		if r == 0 || r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	start.Line += bytes.Count(text[:at], []byte("\n"))
	if text[at] == 0 {
		return start.Errorf("there is a NUL byte: this is not a text file")
	}
	return start.Errorf("the byte 0x%02X is not UTF-8: save the file as UTF-8, or pass --encoding windows-1252 if that is its encoding", text[at])
}

// A scanner reads bytes and counts lines, which end in LF, CRLF or CR.
type scanner struct {
	text *bufio.Reader
	// place is that of the next byte.
	place Place
	last  byte
	// err is why next has ended, or nil at the end of the text.
	err error
}

func newScanner(text *bufio.Reader, name string) *scanner {
	return &scanner{text: text, place: Place{name, 1}}
}

func (s *scanner) next() (c byte, ok bool) {
	c, err := s.text.ReadByte()
	if err != nil {
		if err != io.EOF {
			s.err = s.place.Errorf("%w", readError(err))
		}
		return 0, false
	}
	if c == '\r' || c == '\n' && s.last != '\r' {
		s.place.Line++
	}
	s.last = c
	return c, true
}
