package sitelink

import (
	"bytes"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
)

func TestFramesTakeAboutTheirLength(t *testing.T) {
	near, far := net.Pipe()
	silent := func() []byte { return nil }
	sender, receiver := newConn(near, 1, "", silent), newConn(far, 2, "", silent)
	defer sender.Close()
	defer receiver.Close()
	var b Buffers
	most := 0
	for _, length := range []int{0, 1, 70_000, 5 << 20, 3 << 20, 100} {
		sent := make([]byte, length)
		_, _ = rand.NewChaCha8([32]byte{}).Read(sent) // it never fails
		go func() { _, _ = sender.Send(sent) }()      // the receiver tells
		frame, beat, _, err := receiver.ReceiveWith(&b)
		for beat && err == nil {
			frame, beat, _, err = receiver.ReceiveWith(&b)
		}
		if most = max(most, length); err != nil || !bytes.Equal(frame, sent) || max(cap(b.received), cap(b.plain)) > most+most/10+64 {
			t.Fatalf("%d of %d bytes, in buffers of %d and %d: %v", len(frame), length, cap(b.received), cap(b.plain), err)
		}
	}
}

func TestFalseLengthTakesLittleMemory(t *testing.T) {
	for length, want := range map[uint64]error{1 << 30: io.EOF, math.MaxInt: io.EOF, math.MaxUint64: errMalformed} {
		var b Buffers
		if err := b.read(strings.NewReader("short"), length); err != want || cap(b.received) > 4<<20 {
			t.Errorf("a length of %d takes %d bytes: %v", length, cap(b.received), err)
		}
	}
}
