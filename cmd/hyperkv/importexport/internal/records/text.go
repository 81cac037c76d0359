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

// decode returns the text of a file, which may be compressed, in UTF-8 without a byte order mark. checkText has to follow.
func (in *Input) decode(file io.Reader, name string) (*bufio.Reader, error) {
	raw := bufio.NewReader(file)
	if head, _ := raw.Peek(2); string(head) == "\x1f\x8b" { // the next read has the error
		unzipped, err := gzip.NewReader(raw)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, readError(err))
		}
		raw = bufio.NewReader(unzipped)
	}
	head, _ := raw.Peek(3)
	isUnicode := string(head) == "\ufeff" || bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")) || bytes.IndexByte(head, 0) >= 0
	if in.options.Windows1252 && !isUnicode {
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

// windows1252 has the characters of the bytes 0x80 to 0x9F. All other bytes are their own code points.
var windows1252 = []rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ")

// A windows1252Reader turns Windows-1252 into UTF-8.
type windows1252Reader struct {
	source  io.Reader
	decoded bytes.Buffer
	err     error
}

func (w *windows1252Reader) Read(p []byte) (int, error) {
	if w.decoded.Len() == 0 && w.err == nil {
		var n int
		n, w.err = w.source.Read(p)
		for _, c := range p[:n] {
			if c >= 0x80 && c < 0xa0 {
				w.decoded.WriteRune(windows1252[c-0x80])
			} else {
				w.decoded.WriteRune(rune(c))
			}
		}
	}
	if w.decoded.Len() == 0 {
		return 0, w.err
	}
	return w.decoded.Read(p)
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
