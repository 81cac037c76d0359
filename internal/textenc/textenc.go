package textenc

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// A reader returns these errors once the text before the fault has been read.
var (
	ErrInvalid = errors.New("the text is not valid in its encoding")
	// ErrNUL is that of a binary file, and of UTF-16 without a byte order mark.
	ErrNUL = errors.New("the text has a NUL byte")
)

// An Encoding is that of files without a byte order mark. The zero Encoding is UTF-8.
type Encoding struct{ named encoding.Encoding }

// Lookup finds an encoding by one of its labels in the WHATWG Encoding Standard, such as "windows-1252" or "Shift_JIS".
func Lookup(label string) (e Encoding, ok bool) {
	named, err := htmlindex.Get(label)
	if named != unicode.UTF8 { // whose decoder would replace invalid bytes
		e.named = named
	}
	return e, err == nil
}

// NewReader decodes a file. A file in UTF-8 passes unchecked, since a password or a key may be any bytes.
func NewReader(file io.Reader, e Encoding) io.Reader { return transform.NewReader(file, e.decoder()) }

// Decode is NewReader for a whole file whose encoding nobody has named.
func Decode(file []byte) ([]byte, error) {
	text, _, err := transform.Bytes(Encoding{}.decoder(), file)
	return text, err
}

// Checked passes on a decoded text as far as the text is UTF-8 without NUL bytes.
func Checked(text io.Reader) io.Reader {
	return transform.NewReader(text, checker{encoding.UTF8Validator})
}

func (e Encoding) decoder() transform.Transformer {
	if e.named == nil {
		return strictDecoder{unicode.BOMOverride(transform.Nop)}
	}
	return strictDecoder{unicode.BOMOverride(e.named.NewDecoder())}
}

// A strictDecoder fails where the library writes a U+FFFD that the file does not have, which is the library's only report of
// invalid bytes.
type strictDecoder struct{ transform.Transformer }

// The forms of U+FFFD.
var replacementUTF8, replacementLE, replacementBE = []byte("\ufffd"), []byte("\xfd\xff"), []byte("\xff\xfd")

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	text, file := dst[:nDst], src[:nSrc]
	if n := bytes.Count(text, replacementUTF8); n > 0 &&
		n > max(bytes.Count(file, replacementUTF8), bytes.Count(file, replacementLE), bytes.Count(file, replacementBE)) {
		return bytes.Index(text, replacementUTF8), nSrc, ErrInvalid
	}
	return nDst, nSrc, err
}

type checker struct{ transform.Transformer }

func (c checker) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = c.Transformer.Transform(dst, src, atEOF)
	if at := bytes.IndexByte(dst[:nDst], 0); at >= 0 {
		return at, at, ErrNUL
	} else if err == encoding.ErrInvalidUTF8 {
		err = ErrInvalid
	}
	return nDst, nSrc, err
}
