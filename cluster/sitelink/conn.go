package sitelink

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
)

// A Conn is a connection to another site. One goroutine may Receive, and any may Send and Close.
//
//	frame   kind │ length, as a varint │ bytes
type Conn struct {
	// Site is the one at the other end, and Instance that of its Options.
	Site     int
	Instance string
	raw      net.Conn

	in              *bufio.Reader
	received, plain bytes.Buffer

	sending sync.Mutex // guards out, and writing
	out     []byte

	closed  chan struct{}
	closing sync.Once
	beating sync.WaitGroup
}

// The kinds of frames.
const (
	kindPlain = iota
	kindCompressed
	kindBeat
)

const (
	dialPatience = 2 * time.Second
	beatEvery    = time.Second
	// Silence is after how long a connection is given up on which nothing arrives.
	Silence = 5 * time.Second
	// Frames between these sizes are compressed.
	compressMin, compressMax = 1 << 10, 256 << 20
	// bufferKept is the largest buffer that a connection keeps.
	bufferKept = 1 << 20
)

var errSilent = fmt.Errorf("nothing has arrived for %v", Silence)

func newConn(raw net.Conn, site int, instance string, beat func() []byte) *Conn {
	c := &Conn{Site: site, Instance: instance, raw: raw, in: bufio.NewReaderSize(patient{raw}, 16<<10), closed: make(chan struct{})}
	c.beating.Go(func() {
		tick := time.NewTicker(beatEvery)
		defer tick.Stop()
		for {
			if _, err := c.send(kindBeat, beat()); err != nil {
				return
			}
			select {
			case <-tick.C:
			case <-c.closed:
				return
			}
		}
	})
	return c
}

// patient reads for as long as something arrives.
type patient struct{ net.Conn }

func (p patient) Read(into []byte) (int, error) {
	_ = p.SetReadDeadline(time.Now().Add(Silence))
	n, err := p.Conn.Read(into)
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		err = errSilent
	}
	return n, err
}

// Send sends a frame, and says how many bytes that took. It waits for as long as the other end does not read.
func (c *Conn) Send(frame []byte) (sent int, err error) {
	if len(frame) < compressMin || len(frame) > compressMax {
		return c.send(kindPlain, frame)
	}
	return c.send(kindCompressed, frame)
}

func (c *Conn) send(kind byte, frame []byte) (sent int, err error) {
	const headerMax = 1 + binary.MaxVarintLen64
	c.sending.Lock()
	defer c.sending.Unlock()
	out := append(c.out[:0], make([]byte, headerMax)...)
	if kind == kindCompressed {
		out = append(out, make([]byte, s2.MaxEncodedLen(len(frame)))...)
		out = out[:headerMax+len(s2.Encode(out[headerMax:], frame))]
	} else {
		out = append(out, frame...)
	}
	if c.out = out; cap(out) > bufferKept {
		c.out = nil
	}
	header := binary.AppendUvarint(append(make([]byte, 0, headerMax), kind), uint64(len(out)-headerMax))
	out = out[headerMax-len(header):]
	copy(out, header)
	return c.raw.Write(out)
}

// Receive returns the next frame, which is borrowed until the one after it, and how many bytes it took. beat says
// that it is what the other end says every second.
func (c *Conn) Receive() (frame []byte, beat bool, received int, err error) {
	for _, b := range []*bytes.Buffer{&c.received, &c.plain} {
		if b.Reset(); b.Cap() > bufferKept {
			*b = bytes.Buffer{}
		}
	}
	kind, err := c.in.ReadByte()
	if err != nil {
		return nil, false, 0, err
	}
	length, err := binary.ReadUvarint(c.in)
	if err == nil {
		_, err = io.CopyN(&c.received, c.in, int64(length)) // which takes no more memory than there are bytes
	}
	switch frame = c.received.Bytes(); {
	case err != nil:
	case kind > kindBeat || uint64(len(frame)) != length:
		err = errors.New("a frame is malformed")
	case kind == kindCompressed:
		frame, err = c.expand(frame)
	}
	return frame, kind == kindBeat, c.received.Len(), err
}

func (c *Conn) expand(compressed []byte) ([]byte, error) {
	length, err := s2.DecodedLen(compressed)
	if err != nil || length > compressMax {
		return nil, s2.ErrCorrupt
	}
	c.plain.Grow(length)
	return s2.Decode(c.plain.AvailableBuffer()[:length], compressed)
}

// RemoteAddr is that of the other end.
func (c *Conn) RemoteAddr() net.Addr { return c.raw.RemoteAddr() }

// Close ends it, and with it what waits in Send and Receive.
func (c *Conn) Close() {
	c.closing.Do(func() {
		close(c.closed)
		_ = c.raw.SetDeadline(time.Now()) // or TLS would wait to say goodbye
		_ = c.raw.Close()
	})
	c.beating.Wait()
}
