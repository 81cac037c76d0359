package decoding

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"time"

	"hyperkv/internal/quantity"
)

const (
	// BytesMax bounds a value, before and after decompression.
	BytesMax = 16 << 20
	// DepthMax bounds the nesting of arrays and maps.
	DepthMax = 100
	// TimeMax is the time that the console allows for one page.
	TimeMax = 5 * time.Second
	// PageBytes is the length of a page, unless that would split a character.
	PageBytes = 256 << 10
)

// A Format is the name of an encoding, as the page shows it.
type Format string

// The formats that Decode knows.
const (
	Gzip        Format = "gzip"
	JSON        Format = "JSON"
	MessagePack Format = "MessagePack"
)

var (
	errSize  = errors.New("the decoded value is larger than " + quantity.Bytes(BytesMax))
	errDepth = fmt.Errorf("the value is nested more than %d levels deep", DepthMax)
	errTime  = errors.New("decoding takes too long")
)

// A Page is a part of a decoded value.
type Page struct {
	// Formats are those that were decoded, the outermost first. After Gzip alone, Data may be any bytes; otherwise Data is UTF-8.
	Formats []Format `json:"formats"`
	Data    []byte   `json:"data"`
	// Bytes is the length of all pages together.
	Bytes int `json:"bytes"`
}

// Decode returns the page that begins at an offset of the decoded value. The content of gzip is decoded further if it is JSON,
// or an array or a map of MessagePack.
func Decode(value []byte, format Format, offset int, deadline time.Time) (page *Page, err error) {
	switch {
	case len(value) > BytesMax:
		return nil, errSize
	case offset < 0:
		return nil, errors.New("the offset is negative")
	case format != Gzip:
		return render(value, format, offset, deadline)
	}
	if value, err = gunzip(value, deadline); err != nil {
		return nil, err
	}
	inner := JSON
	if beginsCollection(value) {
		inner = MessagePack
	}
	if page, err = render(value, inner, offset, deadline); err == errTime {
		return nil, err
	} else if err != nil {
		w := window{offset: offset}
		w.write(value)
		page = w.page()
	}
	page.Formats = append([]Format{Gzip}, page.Formats...)
	return page, nil
}

func render(value []byte, format Format, offset int, deadline time.Time) (page *Page, err error) {
	w := &window{offset: offset, deadline: deadline}
	switch format {
	case JSON:
		err = writeJSON(w, value)
	case MessagePack:
		err = writeMessagePack(w, value)
	default:
		return nil, fmt.Errorf("there is no format %.20q", format)
	}
	if err == errDepth || err == errTime {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("the value is not %s: %w", format, err)
	}
	page = w.page()
	page.Formats = []Format{format}
	return page, nil
}

func gunzip(value []byte, deadline time.Time) ([]byte, error) {
	var content bytes.Buffer
	r, err := gzip.NewReader(timedReader{bytes.NewReader(value), deadline})
	if err == nil {
		_, err = content.ReadFrom(io.LimitReader(r, BytesMax+1))
	}
	switch {
	case errors.Is(err, errTime):
		return nil, errTime
	case err != nil:
		return nil, fmt.Errorf("the value is not gzip, or is damaged: %w", err)
	case content.Len() > BytesMax:
		return nil, errSize
	}
	return content.Bytes(), nil
}

// A timedReader fails after its deadline. It is the input of gzip, because empty blocks cost time without any output.
type timedReader struct {
	r        io.Reader
	deadline time.Time
}

func (t timedReader) Read(p []byte) (int, error) {
	if time.Now().After(t.deadline) {
		return 0, errTime
	}
	return t.r.Read(p)
}
