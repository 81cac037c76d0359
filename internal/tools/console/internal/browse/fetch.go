package browse

import (
	"errors"
	"fmt"

	"hyperkv/internal/quantity"
	"hyperkv/resp"
)

const (
	// TransferBytesMax bounds a value that is uploaded or decoded, and an element that is downloaded.
	TransferBytesMax = 16 << 20
	// pieceBytes is how much of a string one Fetch returns.
	pieceBytes = 4 << 20
)

var (
	errTooLong      = fmt.Errorf("%w: the value is longer than %s", ErrRequest, quantity.Bytes(TransferBytesMax))
	errFetchChanged = errors.New("another client has changed this value since it was loaded: reload the key")
)

// A FetchRequest asks for the bytes of a string or a document, of the value of a hash field, or of a list element.
type FetchRequest struct {
	Database int
	Key      []byte
	Type     string
	// Name is the field or the index.
	Name []byte
	// Bytes is the length that the user has seen, and Version that of a string.
	Bytes   int64
	Version Version
	// Offset is where the piece of a string begins.
	Offset int64
}

// Fetch returns an element, a document as it is now, or the next piece of a string. The last piece fails if the string has changed, so a caller
// never puts pieces of two values together.
func Fetch(c *Client, q FetchRequest) ([]byte, error) { return fetch(c, q, pieceBytes) }

// FetchWhole is Fetch for a value of up to TransferBytesMax in one piece.
func FetchWhole(c *Client, q FetchRequest) ([]byte, error) {
	if q.Offset = 0; q.Bytes > TransferBytesMax {
		return nil, errTooLong
	}
	return fetch(c, q, TransferBytesMax)
}

func fetch(c *Client, q FetchRequest, bytesMax int64) ([]byte, error) {
	l, err := c.open(q.Database, q.Key)
	if err != nil {
		return nil, err
	}
	key, expected := string(q.Key), q.Bytes
	var v resp.Value
	switch {
	case q.Type == "string" && q.Offset >= 0 && q.Offset <= q.Bytes:
		expected = min(q.Bytes-q.Offset, bytesMax)
		v, err = l.do("GETRANGE", key, itoa(q.Offset), itoa(q.Offset+bytesMax-1))
	case q.Bytes > TransferBytesMax:
		err = errTooLong
	case q.Type == documentType:
		v, err = l.documentText(key)
		expected = int64(len(v.Str))
	case q.Type == "hash":
		v, err = l.do("HGET", key, string(q.Name))
	case q.Type == "list":
		v, err = l.do("LINDEX", key, string(q.Name))
	default:
		err = fmt.Errorf("%w: there is no such value", ErrRequest)
	}
	if err != nil {
		return nil, err
	}
	data := append([]byte{}, v.Str...)
	last := q.Type == "string" && q.Offset+expected == q.Bytes
	if v.Null || int64(len(data)) != expected || last && l.version(key, q.Type).Value != q.Version.Value {
		return nil, errFetchChanged
	}
	return data, nil
}
