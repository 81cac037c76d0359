package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"runtime"
	"sync"
)

// A frame is a request, or the answer to one. Little endian:
//
//	CRC-32C of the rest 4 │ length of the payload 4 │ call 8 │ failed 1 │ payload
//
// What arrives is stored as it is, and TCP's own checksum is too weak for that.
type frame struct {
	call    uint64
	failed  bool // the payload says why
	payload []byte
}

const (
	headerBytes     = 17
	payloadBytesMax = 16 << 20
	bufferBytes     = 32 << 10
	// queuedMax is how many frames wait for a connection before their senders do.
	queuedMax = 64
)

var (
	errTooLong = fmt.Errorf("a message of more than %d bytes", payloadBytesMax)
	errGarbled = errors.New("a message has been changed on its way")

	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

func checksum(header, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[4:], castagnoli), castagnoli, payload)
}

// A wire is either end of a connection. Anybody may queue frames, also before it is attached.
type wire struct {
	ctx   context.Context
	fail  context.CancelCauseFunc // which closes the connection
	conn  net.Conn
	queue chan frame
}

func newWire(ctx context.Context) *wire {
	w := &wire{queue: make(chan frame, queuedMax)}
	w.ctx, w.fail = context.WithCancelCause(ctx)
	return w
}

func (w *wire) attach(conn net.Conn) {
	w.conn = conn
	context.AfterFunc(w.ctx, func() { _ = conn.Close() })
}

// run sends and receives until the wire fails, and says why it has.
func (w *wire) run(receive func(frame)) error {
	var writing sync.WaitGroup
	writing.Go(func() { w.fail(w.write()) })
	w.fail(w.read(receive))
	writing.Wait()
	return context.Cause(w.ctx)
}

func (w *wire) write() (err error) {
	out, header := bufio.NewWriterSize(w.conn, bufferBytes), make([]byte, headerBytes)
	for err == nil {
		select {
		case <-w.ctx.Done():
			return w.ctx.Err()
		case f := <-w.queue:
			binary.LittleEndian.PutUint32(header[4:], uint32(len(f.payload)))
			binary.LittleEndian.PutUint64(header[8:], f.call)
			if header[16] = 0; f.failed {
				header[16] = 1
			}
			binary.LittleEndian.PutUint32(header, checksum(header, f.payload))
			_, _ = out.Write(header) // the next one tells
			_, err = out.Write(f.payload)
		}
		if len(w.queue) == 0 {
			runtime.Gosched() // other groups may be about to send
		}
		if err == nil && len(w.queue) == 0 {
			err = out.Flush()
		}
	}
	return err
}

func (w *wire) read(receive func(frame)) error {
	in, header := bufio.NewReaderSize(w.conn, bufferBytes), make([]byte, headerBytes)
	for {
		if _, err := io.ReadFull(in, header); err != nil {
			return err
		}
		length := binary.LittleEndian.Uint32(header[4:])
		if length > payloadBytesMax {
			return errTooLong
		}
		f := frame{call: binary.LittleEndian.Uint64(header[8:]), failed: header[16] != 0, payload: make([]byte, length)}
		if _, err := io.ReadFull(in, f.payload); err != nil {
			return err
		}
		if checksum(header, f.payload) != binary.LittleEndian.Uint32(header) {
			return errGarbled
		}
		receive(f)
	}
}
