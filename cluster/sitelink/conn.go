package sitelink

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/s2block"
)

// A Conn is a connection to another site. One goroutine may Receive, and any may Send and Close.
//
//	frame   kind │ length, as a varint │ bytes
type Conn struct {
	// Site is the one at the other end, and Instance that of its Options.
	Site     int
	Instance string
	raw      net.Conn

	in *bufio.Reader
	// own are the buffers of Receive and Send.
	own Buffers
	// keptBytes is the largest of those that stays for the next frame. None outlasts a beat, so an idle connection has none.
	keptBytes atomic.Int64

	sending sync.Mutex // guards own.out, and writing

	closed  chan struct{}
	closing sync.Once
	beating sync.WaitGroup
}

// Buffers are the memory for one frame in each direction. Connections that take turns at long frames can share them.
type Buffers struct {
	received, plain, out []byte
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
	// bufferKept is the largest buffer that a connection keeps, until KeepBuffers is called.
	bufferKept = 1 << 20
)

var errMalformed = errors.New("a frame is malformed")

var errSilent = fmt.Errorf("nothing has arrived for %v", Silence)

func newConn(raw net.Conn, site int, instance string, beat func() []byte) *Conn {
	c := &Conn{Site: site, Instance: instance, raw: raw, in: bufio.NewReaderSize(patient{raw}, 4<<10), closed: make(chan struct{})}
	c.KeepBuffers(bufferKept)
	c.sending.Lock() // until the first beat has left, so that it comes before any other frame
	c.beating.Go(func() {
		_, err := c.write(&c.own, kindBeat, beat())
		c.sending.Unlock()
		tick := time.NewTicker(beatEvery)
		defer tick.Stop()
		for err == nil {
			select {
			case <-tick.C:
				_, err = c.send(&c.own, kindBeat, beat())
			case <-c.closed:
				return
			}
		}
	})
	return c
}

// KeepBuffers sets the size of the largest buffer that the connection keeps between frames. Any goroutine may call it.
func (c *Conn) KeepBuffers(bytes int) { c.keptBytes.Store(int64(bytes)) }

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
func (c *Conn) Send(frame []byte) (sent int, err error) { return c.SendWith(nil, frame) }

// SendWith is Send with the caller's buffers, unless those are nil.
func (c *Conn) SendWith(b *Buffers, frame []byte) (sent int, err error) {
	if b = cmp.Or(b, &c.own); len(frame) < compressMin || len(frame) > compressMax {
		return c.send(b, kindPlain, frame)
	}
	return c.send(b, kindCompressed, frame)
}

func (c *Conn) send(b *Buffers, kind byte, frame []byte) (sent int, err error) {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.write(b, kind, frame)
}

// write needs sending.
func (c *Conn) write(b *Buffers, kind byte, frame []byte) (sent int, err error) {
	const headerMax = 1 + binary.MaxVarintLen64
	out := append(b.out[:0], make([]byte, headerMax)...)
	if kind == kindCompressed {
		out = slices.Grow(out, s2block.MaxEncodedLen(len(frame)))
		out = out[:headerMax+len(s2block.Encode(out[headerMax:cap(out)], frame))]
	} else {
		out = append(out, frame...)
	}
	if b.out = out; b == &c.own && (kind == kindBeat || cap(out) > int(c.keptBytes.Load())) {
		b.out = nil
	}
	header := binary.AppendUvarint(append(make([]byte, 0, headerMax), kind), uint64(len(out)-headerMax))
	out = out[headerMax-len(header):]
	copy(out, header)
	return c.raw.Write(out)
}

// Receive returns the next frame, which is borrowed until the one after it, and how many bytes it took. beat says
// that it is what the other end says every second.
func (c *Conn) Receive() (frame []byte, beat bool, received int, err error) {
	return c.ReceiveWith(nil)
}

// AwaitFrame waits until the next frame begins to arrive, and reports whether it is a beat. It belongs to the goroutine that receives.
func (c *Conn) AwaitFrame() (beat bool, err error) {
	c.own.resetReceived(int(c.keptBytes.Load()))
	kind, err := c.in.Peek(1)
	if beat = err == nil && kind[0] == kindBeat; beat {
		c.own.resetReceived(0)
	}
	return beat, err
}

// NextBytes returns the length that the next frame announces, after decompression. It belongs to the goroutine that receives.
func (c *Conn) NextBytes() (int, error) {
	length, end, err := c.peekUvarint(1)
	if err != nil {
		return 0, err
	}
	if kind, _ := c.in.Peek(1); kind[0] == kindCompressed && length > 0 {
		length, _, err = c.peekUvarint(end) // with which an s2 block begins
	}
	return int(min(length, math.MaxInt32)), err
}

// peekUvarint waits for no byte behind the number that begins at an offset.
func (c *Conn) peekUvarint(at int) (number uint64, end int, err error) {
	for end = at + 1; ; end++ {
		head, err := c.in.Peek(end)
		if err != nil {
			return 0, 0, err
		}
		switch number, n := binary.Uvarint(head[at:]); {
		case n > 0:
			return number, end, nil
		case n < 0:
			return 0, 0, errMalformed
		}
	}
}

func (b *Buffers) resetReceived(keptBytes int) {
	for _, buffer := range []*[]byte{&b.received, &b.plain} {
		if *buffer = (*buffer)[:0]; cap(*buffer) > keptBytes {
			*buffer = nil
		}
	}
}

// ReceiveWith is Receive into the caller's buffers, unless those are nil. The frame is borrowed until their next use.
func (c *Conn) ReceiveWith(b *Buffers) (frame []byte, beat bool, received int, err error) {
	if b == nil {
		b = &c.own
		b.resetReceived(int(c.keptBytes.Load()))
	} else {
		b.resetReceived(math.MaxInt)
	}
	kind, err := c.in.ReadByte()
	if err != nil {
		return nil, false, 0, err
	}
	length, err := binary.ReadUvarint(c.in)
	if err == nil {
		err = b.read(c.in, length)
	}
	switch frame = b.received; {
	case err != nil:
	case kind > kindBeat:
		err = errMalformed
	case kind == kindCompressed:
		frame, err = b.expand(frame)
	}
	return frame, kind == kindBeat, len(b.received), err
}

// read receives a frame of an announced length, and takes memory in proportion to the bytes that arrive.
func (b *Buffers) read(in io.Reader, length uint64) error {
	if length > math.MaxInt {
		return errMalformed
	}
	for total := int(length); len(b.received) < total; {
		b.received = longcopy.GrowToward(b.received, min(total-len(b.received), 64<<10), total)
		n, err := in.Read(b.received[len(b.received):min(cap(b.received), total)])
		if b.received = b.received[:len(b.received)+n]; err != nil && len(b.received) < total {
			return err
		}
	}
	return nil
}

func (b *Buffers) expand(compressed []byte) ([]byte, error) {
	length, err := s2block.DecodedLen(compressed)
	if err != nil || length > compressMax {
		return nil, s2block.ErrCorrupt
	}
	b.plain = longcopy.Grow(b.plain, length)
	plain, err := s2block.Decode(b.plain[:length], compressed)
	if len(compressed) > bufferKept { // the merge that follows needs the memory
		longcopy.Discard(b.received)
	}
	return plain, err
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
