package external

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"hyperkv/internal/watchdog"
	"hyperkv/persist/backend"
)

// A conn is one connection to the backend process. The first timeout or violation of the protocol ends the
// connection, and fails all its requests. Safe for concurrent use.
type conn struct {
	path    string
	socket  net.Conn
	timeout time.Duration
	// onEnd is called once, with the cause, before any request returns that cause.
	onEnd func(*conn, error)

	slots chan struct{} // one for each request in flight
	// busyUntil is how long a large message or commit may keep the backend process from answering anything.
	busyUntil atomic.Pointer[time.Time]

	writeMu sync.Mutex // guards writer
	writer  *bufio.Writer

	mu      sync.Mutex // guards lastID and waiting
	lastID  uint32
	waiting map[uint32]chan message

	endOnce sync.Once
	ended   chan struct{}
	cause   error // written before ended is closed
}

const (
	// requestsMax are in flight at a time. Further requests wait, and the wait counts for their timeout.
	requestsMax = 64
	// slowestBytesPerSecond gives large messages and commits their time beyond the timeout.
	slowestBytesPerSecond = 4 << 20
	socketBufferBytes     = 64 << 10
)

func dial(path string, timeout time.Duration, onEnd func(*conn, error)) (*conn, error) {
	socket, err := net.DialTimeout("unix", path, timeout)
	if err != nil {
		if op, is := errors.AsType[*net.OpError](err); is {
			err = op.Err // without the path once more
		}
		return nil, unavailable(path, err)
	}
	c := &conn{path: path, socket: socket, timeout: timeout, onEnd: onEnd, slots: make(chan struct{}, requestsMax),
		writer: bufio.NewWriterSize(socket, socketBufferBytes), waiting: map[uint32]chan message{}, ended: make(chan struct{})}
	c.busyUntil.Store(new(time.Time))
	go c.receive()
	return c, nil
}

func unavailable(path string, cause error) error {
	return fmt.Errorf("%w at %s: %v", backend.ErrUnavailable, path, cause) // a FULL in cause is no ErrFull of the caller
}

// end closes the connection, and returns the first cause that it was given.
func (c *conn) end(cause error) error {
	c.endOnce.Do(func() {
		if errors.Is(cause, io.EOF) || errors.Is(cause, io.ErrUnexpectedEOF) || errors.Is(cause, syscall.EPIPE) || errors.Is(cause, syscall.ECONNRESET) {
			cause = errors.New("it has closed the connection")
		}
		c.cause = unavailable(c.path, cause)
		c.onEnd(c, c.cause)
		_ = c.socket.Close() // nothing is left to deliver
		close(c.ended)
	})
	return c.cause
}

// receive passes each reply to its request, until the connection ends.
func (c *conn) receive() {
	reader := bufio.NewReaderSize(c.socket, socketBufferBytes)
	for {
		id, reply, err := readMessage(reader, c.allowFor)
		if err != nil {
			_ = c.end(err)
			return
		}
		c.mu.Lock()
		waiter := c.waiting[id]
		delete(c.waiting, id)
		c.mu.Unlock()
		if waiter == nil {
			_ = c.end(violation("a reply has the id %d, which no request has", id))
			return
		}
		waiter <- reply
	}
}

// allowFor gives all requests more time, because the backend process is about to work on so many bytes.
func (c *conn) allowFor(bytes int) {
	if bytes < readStepBytes {
		return
	}
	until := time.Now().Add(c.timeout + time.Duration(bytes)*(time.Second/slowestBytesPerSecond))
	if until.After(*c.busyUntil.Load()) {
		c.busyUntil.Store(&until)
	}
}

// watch ends the connection unless stop is called within the timeout, which allowFor can extend once.
func (c *conn) watch(what string) (stop func()) {
	stopped := make(chan struct{})
	timer := watchdog.Start(c.timeout, func() {
		select {
		case <-stopped:
		case <-time.After(time.Until(*c.busyUntil.Load())):
			_ = c.end(fmt.Errorf("it has not answered %s within %v (storage_timeout)", what, c.timeout))
		}
	})
	return func() {
		timer.Stop()
		close(stopped)
	}
}

// call returns the results of a request. Its error is a *replyError, or else the connection has ended.
func (c *conn) call(m message) (message, error) {
	c.allowFor(m.bytes())
	defer c.watch(string(m[0]))()
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-c.ended:
		return nil, c.cause
	}
	waiter := make(chan message, 1)
	c.mu.Lock()
	c.lastID++
	id := c.lastID
	c.waiting[id] = waiter
	c.mu.Unlock()

	c.writeMu.Lock()
	err := writeMessage(c.writer, id, m)
	c.writeMu.Unlock()
	if err != nil {
		return nil, c.end(err)
	}
	var reply message
	select {
	case reply = <-waiter:
	case <-c.ended:
		if len(waiter) == 0 {
			return nil, c.cause
		}
		reply = <-waiter // the backend process has closed the connection behind its reply, as it does after a refusal
	}
	results, err := reply.results()
	if err != nil && !isReply(err) {
		return nil, c.end(err)
	}
	return results, err
}

func isReply(err error) bool {
	_, is := errors.AsType[*replyError](err)
	return is
}

// callForSize is call for HELLO and COMMIT, whose result is the size of the store in bytes, or -1 if that is unknown.
func (c *conn) callForSize(m message) (int64, error) {
	results, err := c.call(m)
	if err != nil {
		return 0, err
	}
	if len(results) == 1 {
		if size, err := strconv.ParseInt(string(results[0]), 10, 63); err == nil && size >= -1 {
			return size, nil
		}
	}
	return 0, c.end(violation("the reply to %s has no size", m[0]))
}

func (c *conn) get(key []byte) (value []byte, found bool, err error) {
	switch results, err := c.call(message{[]byte("GET"), key}); {
	case err != nil || len(results) == 0:
		return nil, false, err
	case len(results) == 1:
		return results[0], true, nil
	}
	return nil, false, c.end(violation("the reply to GET has several values"))
}

// scan returns keys and values in turn, of at most limit keys from start up to, but without, end. The backend process
// may return fewer keys than there are, but not none.
func (c *conn) scan(start, end []byte, limit int) (message, error) {
	results, err := c.call(message{[]byte("SCAN"), start, end, strconv.AppendInt(nil, int64(limit), 10)})
	if err != nil {
		return nil, err
	}
	if len(results)%2 != 0 || len(results) > 2*limit {
		return nil, c.end(violation("the reply to a SCAN of %d keys has %d fields", limit, len(results)))
	}
	for i := 0; i < len(results); i += 2 {
		if key := string(results[i]); key < string(start) || key >= string(end) || i > 0 && key <= string(results[i-2]) {
			return nil, c.end(violation("a SCAN returns the key %.64q out of order or out of range", key))
		}
	}
	return results, nil
}

// A record is one of a table.
type record struct {
	key   backend.Key
	value []byte
}

// scanTable is scan for the records of a table from one key up to and with another.
func (c *conn) scanTable(t backend.Table, first, last backend.Key, limit int) ([]record, error) {
	results, err := c.scan(storeKey(t, first), keyBehind(t, last), limit)
	records := make([]record, len(results)/2)
	for i := range records {
		if records[i].key, err = parseStoreKey(t, results[2*i]); err != nil {
			return nil, c.end(err)
		}
		records[i].value = results[2*i+1]
	}
	return records, err
}
