//go:build linux

package limits

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

const (
	valueBytes = 4000
	// numberBytes is the length of the number of its write with which a value begins.
	numberBytes = 10
)

// filler is the rest of each value.
var filler = func() string {
	p := make([]byte, valueBytes-numberBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(p)
	return string(p)
}()

// A load sends SETs as redis-cli --pipe does: as fast as the connection takes them, while it reads the replies. The writes
// go round a number of keys.
type load struct {
	prefix       string
	writes, keys int
	answered     atomic.Int64
	done         chan struct{}

	// These may be read once done is closed.
	acknowledged map[int]int // by key, the number of the last write that got OK
	refusals     int
	firstRefusal error
	broken       error // why replies are missing
}

// dial connects to a server until the test ends.
func dial(t *testing.T, network, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// startLoad begins to write so many bytes to the cell, into keys that hold datasetBytes together.
func (c *cell) startLoad(prefix string, bytes, datasetBytes int) *load {
	return startLoadOn(dial(c.t, "tcp", c.writable.Addr), prefix, bytes, datasetBytes)
}

// startLoadOn is startLoad on a connection, which it closes at the end.
func startLoadOn(conn net.Conn, prefix string, bytes, datasetBytes int) *load {
	l := &load{prefix: prefix, writes: bytes / valueBytes, keys: datasetBytes / valueBytes, done: make(chan struct{}), acknowledged: map[int]int{}}
	go l.send(conn)
	go l.receive(testkit.NewConn(conn))
	return l
}

func (l *load) key(write int) string { return l.prefix + ":" + strconv.Itoa(write%l.keys) }

// send leaves it to receive to report a broken connection.
func (l *load) send(conn net.Conn) {
	w := bufio.NewWriterSize(conn, 256<<10)
	for i := range l.writes {
		value := fmt.Sprintf("%0*d%s", numberBytes, i, filler)
		if _, err := w.Write(resp.AppendCommandString(w.AvailableBuffer(), "SET", l.key(i), value)); err != nil {
			return
		}
	}
	_ = w.Flush()
}

func (l *load) receive(conn *testkit.Conn) {
	defer close(l.done)
	defer conn.Close()
	for i := range l.writes {
		reply, err := conn.Receive(testkit.Patience)
		if l.broken = err; err != nil {
			return
		}
		if l.answered.Add(1); reply.Err() == nil {
			l.acknowledged[i%l.keys] = i
		} else if l.refusals++; l.refusals == 1 {
			l.firstRefusal = reply.Err()
		}
	}
}

// succeeds waits for the end of the load, and wants OK for each write.
func (l *load) succeeds(t *testing.T) {
	t.Helper()
	if <-l.done; l.refusals > 0 || l.broken != nil {
		t.Fatalf("of %d writes %d were answered (%v), and %d refused (%v)", l.writes, l.answered.Load(), l.broken, l.refusals, l.firstRefusal)
	}
}

// readDuring calls readsGoOn again and again until done is closed.
func (c *cell) readDuring(done <-chan struct{}) {
	c.t.Helper()
	for {
		c.readsGoOn()
		select {
		case <-done:
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// verify waits for the end of the load. It wants in each key the last acknowledged value, or a later one whose reply is missing.
func (l *load) verify(t *testing.T, conn *testkit.Conn) {
	t.Helper()
	<-l.done
	const batchKeys = 100
	for first := 0; first < l.keys; first += batchKeys {
		end := min(first+batchKeys, l.keys)
		var batch []byte
		for key := first; key < end; key++ {
			batch = resp.AppendCommandString(batch, "GET", l.key(key))
		}
		if err := conn.Write(batch); err != nil {
			t.Fatal(err)
		}
		for key := first; key < end; key++ {
			reply, err := conn.Receive(testkit.Patience)
			if want, acknowledged := l.acknowledged[key]; err != nil || acknowledged && !l.shows(reply.Str, want) {
				t.Fatalf("%s has %.80q (%v) after write %d was acknowledged", l.key(key), reply.Str, err, want)
			}
		}
	}
}

// shows reports whether a key may have a value after an acknowledged write.
func (l *load) shows(value []byte, write int) bool {
	if len(value) != valueBytes || string(value[numberBytes:]) != filler {
		return false
	}
	got, err := strconv.Atoi(string(value[:numberBytes]))
	return err == nil && (got == write || got >= int(l.answered.Load()) && got%l.keys == write%l.keys)
}

// floodBytes is far more than any client may make the server hold.
const floodBytes = 512 * mib

// flood sends pieces until the connection is closed, or has taken floodBytes.
func flood(conn *testkit.Conn, piece func(i int) []byte) {
	for i, sent := 0, 0; sent < floodBytes; i++ {
		p := piece(i)
		if conn.Write(p) != nil {
			return
		}
		sent += len(p)
	}
}
