//go:build unix

package external

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

func encode(id uint32, fields ...string) []byte {
	var b bytes.Buffer
	_ = writeMessage(bufio.NewWriter(&b), id, request(fields...)) // a buffer cannot fail
	return b.Bytes()
}

// serveEmpty plays the process of an empty store, which answers a read of a value with what reply returns.
func serveEmpty(t *testing.T, reply func(id uint32) []byte) (socket string) {
	socket = filepath.Join(socketDir(t), "socket")
	listener, err := net.Listen("unix", socket)
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		for {
			id, m, err := readMessage(conn, func(int) {})
			if err != nil {
				return
			}
			answer := encode(id, "OK")
			if string(m[0]) == "HELLO" {
				answer = encode(id, "OK", "-1")
			} else if strings.HasPrefix(string(m[1]), tablePrefixes[backend.Values]) {
				answer = reply(id)
			}
			_, _ = conn.Write(answer) // the next read fails too
		}
	}()
	return socket
}

type outageLog chan error

func (l outageLog) SetOutage(cause error) { l <- cause }

func TestBadRepliesBeginAnOutage(t *testing.T) {
	f := func(want string, reply func(id uint32) []byte) {
		t.Helper()
		outages := make(outageLog, 8)
		b, err := Open(backend.Options{Dir: t.TempDir(), Socket: serveEmpty(t, reply), Timeout: patience, Outages: outages})
		must(t, err)
		defer b.Close()
		err = b.Iterate(backend.Values, backend.Key{Number: 5}, func(backend.Key, []byte) bool { return true })
		if !errors.Is(err, backend.ErrUnavailable) || !strings.Contains(err.Error(), want) || len(outages) == 0 {
			t.Errorf("got %v and %d outages, want %q", err, len(outages), want)
		}
	}
	fields := func(fields ...string) func(uint32) []byte {
		return func(id uint32) []byte { return encode(id, fields...) }
	}
	raw := func(text string) func(uint32) []byte { return func(uint32) []byte { return []byte(text) } }
	key := func(number uint64) string { return string(storeKey(backend.Values, backend.Key{Number: number})) }

	f("fields", raw("-ERR unknown command\r\n"))
	f("0 fields", fields())
	f("more than 1073741824 bytes", raw("\x00\x00\x00\x01\x00\x00\x00\x01\xff\xff\xff\xff"))
	f("which no request has", func(id uint32) []byte { return encode(id+1000, "OK") })
	f(`the status "MAYBE"`, fields("MAYBE"))
	f(`the status "ERROR"`, fields("ERROR"))
	f("has 1 fields", fields("OK", key(5)))
	f("out of order", fields("OK", key(6), "", key(5), ""))
	f("out of order", fields("OK", key(4), ""))
	f("returns the key", fields("OK", key(5)+"x", ""))
}

// The reply and the end of the connection race, so the test tries often.
func TestRefusedHelloNamesItsCause(t *testing.T) {
	socket := filepath.Join(socketDir(t), "socket")
	listener, err := net.Listen("unix", socket)
	must(t, err)
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			id, _, _ := readMessage(conn, func(int) {}) // Open tells of a failure
			_, _ = conn.Write(encode(id, "ERROR", "another server uses the store"))
			_ = conn.Close()
		}
	}()
	dir := t.TempDir()
	for range 500 {
		_, err := Open(backend.Options{Dir: dir, Socket: socket, Timeout: patience})
		if !errors.Is(err, backend.ErrUnavailable) || !strings.Contains(err.Error(), "another server uses the store") {
			t.Fatalf("got %v", err)
		}
	}
}

func TestDiskLimitNeedsASize(t *testing.T) {
	_, err := Open(backend.Options{Dir: t.TempDir(), Socket: serveEmpty(t, nil), Timeout: patience, DiskBytes: 1 << 20})
	if err == nil || !strings.Contains(err.Error(), "storage_max_disk") {
		t.Errorf("got %v", err)
	}
}

// A view whose before-images cannot be kept fails, and the batch succeeds.
func TestViewIsGivenUp(t *testing.T) {
	dir, socket := t.TempDir(), filepath.Join(socketDir(t), "socket")
	testkit.StartProcess(t, testkit.PythonSpec(t, []string{"sqlite3"}, "-m", "kvstore.storage_sqlite", filepath.Join(t.TempDir(), "db"), socket))
	b, err := Open(backend.Options{Dir: dir, Socket: socket, Timeout: patience})
	must(t, err)
	defer b.Close()
	must(t, os.Mkdir(filepath.Join(dir, imagesName), 0o700))
	v, err := b.View()
	must(t, err)
	batch := backend.Batch{Sequence: 1}
	batch.Put(backend.Values, backend.Key{}, []byte("new"))
	must(t, b.Apply(&batch))
	if record, _, err := v.Get(backend.Values, backend.Key{}, nil); err == nil || !strings.Contains(err.Error(), "given up") {
		t.Errorf("the view has %q, %v", record, err)
	}
	if record, _, err := b.Get(backend.Values, backend.Key{}, nil); string(record) != "new" {
		t.Errorf("the backend has %q, %v", record, err)
	}
}

func FuzzReadMessage(f *testing.F) {
	f.Add(encode(7, "OK", "key", ""))
	f.Add(encode(7, "ERROR", "two\r\nlines"))
	f.Fuzz(func(t *testing.T, input []byte) {
		_, m, err := readMessage(bytes.NewReader(input), func(int) {})
		if err != nil {
			return
		}
		if m.bytes() > len(input) {
			t.Errorf("%d bytes have become %d", len(input), m.bytes())
		}
		if _, err := m.results(); err != nil && strings.ContainsAny(err.Error(), "\r\n") {
			t.Errorf("%q would break a reply to a client", err)
		}
	})
}
