package rawconn

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func pair(t *testing.T) (dialled, accepted *conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	a, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	b, err := Listener{ln}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return Wrap(a).(*conn), b.(*conn)
}

func TestWriteOfMoreThanTheSocketHolds(t *testing.T) {
	a, b := pair(t)
	sent := make([]byte, 32<<20)
	_, _ = rand.Read(sent)
	go func() {
		defer a.Close()
		if n, err := a.Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
}

func TestErrorsAreThoseOfNet(t *testing.T) {
	a, b := pair(t)
	f := func(op string, call func([]byte) (int, error), want error) {
		t.Helper()
		_, err := call(make([]byte, 64<<20))
		if failed, ok := errors.AsType[*net.OpError](err); !ok || failed.Op != op || !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", op, err, want)
		}
	}
	_ = a.SetDeadline(time.Now().Add(20 * time.Millisecond))
	f("write", a.Write, os.ErrDeadlineExceeded)
	f("read", a.Read, os.ErrDeadlineExceeded)

	_, _, _ = a.SetDeadline(time.Time{}), b.Conn.(*net.TCPConn).SetLinger(0), b.Close()
	f("read", a.Read, syscall.ECONNRESET)
	f("write", a.Write, syscall.EPIPE)
	f("read", b.Read, net.ErrClosed)
}
