package resp

import (
	"bytes"
	"fmt"
	"testing"
)

func TestBulkOfEveryShortLength(t *testing.T) {
	for n := range 130 {
		text := bytes.Repeat([]byte{'x'}, n)
		for room := range n + 2*bulkRoom {
			w := Writer{Buf: append(make([]byte, 0, 1+room), '+')}
			if w.Bulk(text); string(w.Buf) != fmt.Sprintf("+$%d\r\n%s\r\n", n, text) {
				t.Fatalf("%d bytes into room for %d: %q", n, room, w.Buf)
			}
		}
	}
}
