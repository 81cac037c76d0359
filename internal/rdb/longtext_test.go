package rdb

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
)

func readInPieces(t *testing.T, r *Reader) (text []byte, err error) {
	t.Helper()
	pieces, err := r.OpenText()
	for err == nil && pieces.More() {
		var piece []byte
		if piece, err = pieces.Next(); err == nil && len(piece) != min(PieceBytes, pieces.Len-len(text)) {
			t.Fatalf("a piece of %d bytes at %d of %d", len(piece), len(text), pieces.Len)
		}
		text = append(text, piece...)
	}
	return text, err
}

// Pieces give what Text gives, also of a damaged text.
func TestTextInPieces(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	var mixed strings.Builder
	for mixed.Len() < 3*PieceBytes {
		mixed.WriteString(randomText(random))
	}
	for _, text := range []string{"", "7", "-70000", "short", strings.Repeat("a", 2*PieceBytes), mixed.String()[:PieceBytes+1], mixed.String()} {
		for _, w := range []*Writer{NewWriter(nil, Version), NewPlainWriter(Version)} {
			w.Text([]byte(text))
			stored := w.Take(nil)
			r := NewReader(iotest.HalfReader(bytes.NewReader(stored)))
			if got, err := readInPieces(t, r); err != nil || string(got) != text || r.Offset() != int64(len(stored)) {
				t.Fatalf("%d bytes of %d, up to %d of %d: %v", len(got), len(text), r.Offset(), len(stored), err)
			}
			if held := cap(r.buf) + cap(r.plain); held > 3*PieceBytes {
				t.Errorf("the reader holds %d bytes for a text of %d", held, len(text))
			}
			for round := range 60 {
				damaged := bytes.Clone(stored)
				if at := random.IntN(len(damaged)); round%4 == 0 {
					damaged = damaged[:at]
				} else {
					damaged[at>>(round%3*8)] ^= 1 << random.IntN(8)
				}
				want, wantErr := NewBytesReader(damaged).Text()
				got, err := readInPieces(t, NewReader(bytes.NewReader(damaged)))
				if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
					t.Fatalf("%d bytes and %v, want %d and %v", len(got), err, len(want), wantErr)
				}
			}
		}
	}
}
