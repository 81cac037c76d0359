package sitelink

import (
	"bufio"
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

// No byte behind a frame is awaited, or the last frame of a link would wait for the next beat.
func TestNextBytesIsTheLengthAfterDecompression(t *testing.T) {
	for _, length := range []int{0, 1, 200, compressMin, 5 << 20} {
		near, far := net.Pipe()
		go func() {
			_, _ = (&Conn{raw: near}).Send(make([]byte, length)) // the receiver tells
			near.Close()
		}()
		receiver := &Conn{in: bufio.NewReader(far)}
		announced, err := receiver.NextBytes()
		if frame, _, _, _ := receiver.Receive(); err != nil || announced != length || len(frame) != length {
			t.Errorf("a frame of %d bytes announces %d, and has %d: %v", length, announced, len(frame), err)
		}
	}
	for _, head := range []string{"", "\x00", "\x00\x80", "\x01\x05", "\x00" + strings.Repeat("\xff", 20), "\x01\x20" + strings.Repeat("\xff", 20)} {
		if n, err := (&Conn{in: bufio.NewReader(strings.NewReader(head))}).NextBytes(); err == nil {
			t.Errorf("%q announces %d bytes", head, n)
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
