package external

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"

	"hyperkv/persist/backend"
)

// protocolVersion is the version of docs/storage-protocol.md that HELLO asks for.
const protocolVersion = "1"

// A message is a request or a reply. On the socket all numbers are big-endian and have 4 bytes:
//
//	id │ number of fields │ length of a field │ the field │ length of a field │ the field …
//
// The first field of a request is its verb, and that of a reply its status. A reply has the id of its request.
type message [][]byte

// A message beyond these bounds ends the connection.
const (
	fieldsMax       = 4096
	messageBytesMax = 1 << 30
)

// readStepBytes is how much memory a field gets before its bytes have arrived.
const readStepBytes = 1 << 20

func request(fields ...string) message {
	m := make(message, len(fields))
	for i, field := range fields {
		m[i] = []byte(field)
	}
	return m
}

func (m message) bytes() (n int) {
	for _, field := range m {
		n += len(field)
	}
	return n
}

func writeMessage(w *bufio.Writer, id uint32, m message) error {
	number := func(n uint32) { _, _ = w.Write(binary.BigEndian.AppendUint32(w.AvailableBuffer(), n)) } // Flush has the error
	number(id)
	number(uint32(len(m)))
	for _, field := range m {
		number(uint32(len(field)))
		_, _ = w.Write(field)
	}
	return w.Flush()
}

// readMessage calls announce with the length of each field before it reads the field.
func readMessage(r io.Reader, announce func(bytes int)) (id uint32, m message, err error) {
	var header [8]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, nil, err
	}
	id, count := binary.BigEndian.Uint32(header[:]), binary.BigEndian.Uint32(header[4:])
	if count == 0 || count > fieldsMax {
		return 0, nil, violation("a reply has %d fields", count)
	}
	left := uint32(messageBytesMax)
	for range count {
		if _, err := io.ReadFull(r, header[:4]); err != nil {
			return 0, nil, err
		}
		length := binary.BigEndian.Uint32(header[:])
		if length > left {
			return 0, nil, violation("a reply has more than %d bytes", messageBytesMax)
		}
		left -= length
		announce(int(length))
		var field []byte
		for len(field) < int(length) {
			at, step := len(field), min(int(length)-len(field), readStepBytes)
			field = slices.Grow(field, step)[:at+step]
			if _, err := io.ReadFull(r, field[at:]); err != nil {
				return 0, nil, err
			}
		}
		m = append(m, field)
	}
	return id, m, nil
}

func violation(format string, args ...any) error {
	return fmt.Errorf("it breaks the storage protocol: "+format, args...)
}

// A replyError is a reply with another status than OK. The connection stays usable.
type replyError struct {
	full bool
	text string
}

// errorBytesMax is how much of the backend process's text reaches clients and the server log.
const errorBytesMax = 300

func (e *replyError) Error() string { return "the backend process reports: " + e.text }

func (e *replyError) Is(target error) bool { return e.full && target == backend.ErrFull }

// results returns the fields of a reply behind its status, or a *replyError, or a violation.
func (m message) results() (message, error) {
	switch status := string(m[0]); {
	case status == "OK":
		return m[1:], nil
	case (status == "ERROR" || status == "FULL") && len(m) == 2:
		printable := func(r rune) rune {
			if r < ' ' || r == 0x7f {
				return ' '
			}
			return r
		}
		return nil, &replyError{status == "FULL", strings.Map(printable, string(m[1][:min(len(m[1]), errorBytesMax)]))}
	}
	return nil, violation("a reply has the status %.20q and %d fields", m[0], len(m))
}

// The keys in the store are ASCII, and sort as backend.Key does: "hyperkv:v:" and 24 hexadecimal digits.
const (
	keyPrefix = "hyperkv:"
	keysEnd   = "hyperkv;" // sorts behind all keys
	stampKey  = keyPrefix + "stamp"
)

var tablePrefixes = [backend.Tables]string{backend.State: keyPrefix + "c:", backend.Directory: keyPrefix + "d:", backend.Values: keyPrefix + "v:"}

func storeKey(t backend.Table, k backend.Key) []byte {
	return hex.AppendEncode([]byte(tablePrefixes[t]), k.Append(make([]byte, 0, backend.KeyBytes)))
}

// keyBehind is the first possible key behind k and all before it.
func keyBehind(t backend.Table, k backend.Key) []byte { return append(storeKey(t, k), '0') }

func parseStoreKey(t backend.Table, key []byte) (backend.Key, error) {
	digits, isOfTable := strings.CutPrefix(string(key), tablePrefixes[t])
	raw, err := hex.DecodeString(digits)
	if !isOfTable || err != nil || len(raw) != backend.KeyBytes {
		return backend.Key{}, violation("a scan of %s returns the key %.64q", tablePrefixes[t], key)
	}
	return backend.ParseKey(raw)
}
