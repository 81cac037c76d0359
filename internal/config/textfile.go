package config

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"hyperkv/internal/textenc"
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

// decodeText gives a text without byte order mark, with lines that end in \n. UTF-16 with a mark becomes UTF-8;
// bytes of any other encoding stay what they are, since a password may be made of them. It is not ok
// when there are NUL bytes, or the UTF-16 is damaged.
func decodeText(data []byte) (text []byte, ok bool) {
	data, err := textenc.Decode(data)
	if err != nil || bytes.IndexByte(data, 0) >= 0 {
		return nil, false
	}
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	if bytes.IndexByte(data, '\n') < 0 { // as a Macintosh wrote it
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	}
	return data, true
}
