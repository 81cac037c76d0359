// Package trierdb reads and writes suggestion dictionaries as the module values of RDB files:
//
//	count │ text, score, payload, documents │ …
//
// A text and a payload end with a zero byte. Payloads came with version 1, and the count of documents, which means
// nothing in a dictionary, with version 2. Suggestions are in any order.
package trierdb

import (
	"bytes"
	"math"
	"unicode/utf8"

	"hyperkv/internal/rdb"
)

const versionPayloads, versionDocuments = 1, 2

// Module is the type of suggestion dictionaries in RDB files. Every Redis 8 reads the version that is written.
var Module = &rdb.ModuleType{Name: "trietype0", Version: versionPayloads, NewestVersion: versionDocuments,
	Module: "search", Values: "suggestion dictionaries",
	Check: func(m *rdb.ModuleReader) error { return Read(m, func(Suggestion) {}) }}

// Redis' limits of a text, and that of a payload which a file can hold.
const (
	textBytesMax, textRunesMax = 512, 255
	PayloadBytesMax            = rdb.TextBytesMax - 1
)

// A Suggestion is one entry of a dictionary. An empty Payload is none.
type Suggestion struct {
	Text    []byte
	Score   float32
	Payload []byte
}

// Cut returns a text up to its first zero byte, which is all that Redis looks at.
func Cut(text []byte) []byte {
	text, _, _ = bytes.Cut(text, []byte{0})
	return text
}

// Fits reports whether a dictionary can hold a text.
func Fits(text []byte) bool {
	return len(text) > 0 && len(text) <= textBytesMax && bytes.IndexByte(text, 0) < 0 && utf8.RuneCount(text) <= textRunesMax
}

// Score rounds a number to a score, which is neither NaN nor -0.
func Score(f float64) float32 {
	if score := float32(f); score != 0 && !math.IsNaN(f) {
		return score
	}
	return 0
}

// Read shows visit the suggestions of a value, which are borrowed. Like Redis, Read passes over a text that does not fit.
func Read(m *rdb.ModuleReader, visit func(Suggestion)) error {
	text := make([]byte, 0, textBytesMax+1)
	for count := m.Unsigned(); count > 0 && m.Err() == nil; count-- {
		read := Cut(m.Text())
		s := Suggestion{Text: append(text, read[:min(len(read), cap(text))]...), Score: Score(m.Double())}
		if m.Version >= versionPayloads {
			s.Payload = m.Text()
			s.Payload = s.Payload[:max(len(s.Payload)-1, 0)]
		}
		if m.Err() == nil && Fits(s.Text) {
			visit(s)
		}
		if m.Version >= versionDocuments {
			m.Unsigned()
		}
	}
	return m.Err()
}

// Write writes one suggestion of a value, behind the count.
func Write(m rdb.ModuleWriter, s Suggestion) {
	writeText(m, s.Text)
	m.Double(float64(s.Score))
	writeText(m, s.Payload)
}

func writeText(m rdb.ModuleWriter, text []byte) {
	m.BeginText(len(text) + 1)
	m.Piece(text)
	m.Piece([]byte{0})
}
