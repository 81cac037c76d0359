package records

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math"
	"unicode/utf8"
)

// needsWindows1252 reports whether Options.Windows1252 applies to a file. It does not to UTF-16, nor to a file that is valid UTF-8
// to its end: Windows-1252 takes any bytes, and would garble that file without an error.
func (in *Input) needsWindows1252(ctx context.Context, file io.ReaderAt, name string) (bool, error) {
	if !in.options.Windows1252 {
		return false, nil
	}
	raw, err := decompress(io.NewSectionReader(file, 0, math.MaxInt64), name)
	if err != nil {
		return false, err
	}
	head, _ := raw.Peek(3) // the next read has the error
	if bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")) || bytes.IndexByte(head, 0) >= 0 {
		return false, nil
	}
	hasMark := string(head) == "\ufeff"
	lines, err := surveyLines(ctx, raw)
	switch {
	case err != nil:
		return false, Place{File: name}.Errorf("%w", readError(err))
	case lines.invalid == 0:
		if lines.valid > 0 {
			in.options.Note("%s: a file that is valid UTF-8 is read as UTF-8, also with --encoding", in.Name)
		}
		return false, nil
	case hasMark:
		return false, Place{name, lines.invalid}.Errorf("the line is not UTF-8, but the file begins with the byte order mark of UTF-8: correct the line, or remove the mark")
	case lines.valid > 0:
		return false, Place{name, lines.invalid}.Errorf("the line is not UTF-8, but line %d is, and --encoding would garble it: save all lines in one encoding. "+
			"If all are Windows-1252, convert the file with iconv -f windows-1252 -t utf-8", lines.valid)
	case lines.mixed > 0:
		in.options.Note("%s: a part of the line could be UTF-8, but is read as Windows-1252: if it comes out garbled, save the file in one encoding", Place{name, lines.mixed})
	}
	return true, nil
}

// firstLines has the number of the first line of each kind, or 0. Lines of ASCII do not count.
type firstLines struct {
	// A valid line is UTF-8, and an invalid line is not. A mixed line is invalid, but has a character of UTF-8, perhaps by chance.
	valid, invalid, mixed int
}

// surveyLines reads a text to its end, or to a NUL byte, which checkText refuses.
func surveyLines(ctx context.Context, text io.RuneReader) (first firstLines, err error) {
	var hasValid, hasInvalid bool
	var last rune
	for line, count := 1, 0; ; count++ {
		if count%sampleBytes == 0 && ctx.Err() != nil {
			return first, context.Cause(ctx)
		}
		r, size, err := text.ReadRune()
		if err != nil && err != io.EOF {
			return first, err
		}
		hasValid, hasInvalid = hasValid || size > 1, hasInvalid || size == 1 && r == utf8.RuneError
		if r == 0 || r == '\r' || r == '\n' && last != '\r' {
			switch {
			case hasValid && hasInvalid:
				first.invalid, first.mixed = cmp.Or(first.invalid, line), cmp.Or(first.mixed, line)
			case hasInvalid:
				first.invalid = cmp.Or(first.invalid, line)
			case hasValid:
				first.valid = cmp.Or(first.valid, line)
			}
			line, hasValid, hasInvalid = line+1, false, false
		}
		if last = r; r == 0 { // also at io.EOF
			return first, nil
		}
	}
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
