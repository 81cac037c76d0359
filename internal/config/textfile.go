package config

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/text/encoding/unicode"
)

// fileBytesMax bounds every file that is read here.
const fileBytesMax = 1 << 20

// A fileFault is what makes a file useless that can be read.
type fileFault struct{ path, what string }

func (f fileFault) Error() string { return f.path + " " + f.what }

// readText is ReadText for files that are short.
func readText(path string) ([]byte, error) { return ReadText(path, fileBytesMax) }

// ReadText reads a file that a person or a tool has written: a configuration, a redis.conf, a
// secret, or users. Every such file is read here, so that all of them may come from any editor and
// system. Its errors are fileFaults or those of the system, for which Reason has few words.
func ReadText(path string, bytesMax int64) ([]byte, error) {
	file, err := os.Open(filepath.Clean(path))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.IsDir() {
		return nil, fileFault{path, "is a directory"}
	}
	data, err := io.ReadAll(io.LimitReader(file, bytesMax+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > bytesMax {
		return nil, fileFault{path, fmt.Sprintf("is larger than %d bytes", bytesMax)}
	}
	text, ok := decodeText(data)
	if !ok {
		return nil, fileFault{path, "is no text, since it has NUL bytes: save it as UTF-8"}
	}
	return text, nil
}

// decodeText gives a text without byte-order mark, with lines that end in \n. UTF-16 becomes UTF-8;
// bytes of any other encoding stay what they are, since a password may be made of them. It is not ok
// when there are NUL bytes.
func decodeText(data []byte) (text []byte, ok bool) {
	if endian, ok := utf16Order(data); ok {
		decoded, err := unicode.UTF16(endian, unicode.UseBOM).NewDecoder().Bytes(data)
		if err != nil {
			return nil, false
		}
		data = decoded
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, false
	}
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	if bytes.IndexByte(data, '\n') < 0 { // as a Macintosh wrote it
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	}
	return data, true
}

// TextReader is decodeText for a file of any length. It leaves the ends of lines and NUL bytes as they are.
func TextReader(file io.Reader) io.Reader {
	r := bufio.NewReader(file)
	head, _ := r.Peek(2) // the next read has the error
	if endian, ok := utf16Order(head); ok {
		return unicode.UTF16(endian, unicode.UseBOM).NewDecoder().Reader(r)
	}
	if head, _ = r.Peek(3); string(head) == "\ufeff" {
		_, _ = r.Discard(len(head))
	}
	return r
}

// utf16Order finds UTF-16 by its mark, or by the zero bytes that it puts beside ASCII letters.
func utf16Order(data []byte) (unicode.Endianness, bool) {
	switch {
	case len(data) < 2 || len(data)%2 != 0:
		return unicode.LittleEndian, false
	case data[0] == 0xff && data[1] == 0xfe, data[0] != 0 && data[1] == 0:
		return unicode.LittleEndian, true
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0 && data[1] != 0:
		return unicode.BigEndian, true
	}
	return unicode.LittleEndian, false
}
