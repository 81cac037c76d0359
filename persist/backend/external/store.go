package external

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/persist/backend"
)

func init() { backend.Register(backend.External, Open) }

const (
	// socketVariable is the environment variable of storage_socket. Tools have no settings, and take the path from there.
	socketVariable = "HYPERKV_STORAGE_SOCKET"
	// defaultTimeout is that of tools.
	defaultTimeout = 5 * time.Second
	// checkEvery is how often the stamp of the store is read, or a lost connection is tried again.
	checkEvery = 500 * time.Millisecond
	// dialEvery is how often Open tries a socket on which nobody listens yet.
	dialEvery = 50 * time.Millisecond
)

var errStopping = errors.New("the server is stopping, and does not wait for it any longer")

// A store is an open backend. Safe for concurrent use.
//
// The store is available while it has a connection whose stamp has matched the link. When that connection ends there
// is an outage: all reads and batches fail at once, with the cause. A new connection ends the outage. The backend
// process answers HELLO only when the batch of the last connection is committed or rolled back, so the stamp that
// is read behind HELLO tells the outcome of that batch for good.
type store struct {
	options backend.Options
	guard   backend.Guard
	epochs  epochs

	stopMonitor func() // may be called again
	flushed     atomic.Uint64
	diskBytes   atomic.Int64 // as the backend process has last reported them; -1 if it does not

	connMu sync.Mutex // guards conn and outage, and orders the calls of Options.Outages
	conn   *conn      // nil during an outage
	outage error

	writeMu sync.Mutex // held during a batch and while the stamp is compared; guards what follows
	link    link
	saved   bool   // the file has link
	applied uint64 // the Sequence of the last batch
}

// Open is the backend.Opener. It waits for the backend process up to the timeout.
func Open(o backend.Options) (backend.Backend, error) {
	l, err := readLink(o.Dir)
	if err != nil {
		return nil, err
	}
	if o.Discard && l.Next == (stamp{}) { // a link that accepts any dataset is no proof that the records may be deleted
		l.advanceTo(stamp{})
	}
	if o.Socket = cmp.Or(o.Socket, os.Getenv(socketVariable), l.Socket); o.Socket == "" {
		return nil, errors.New("no backend process is named: set storage_socket, or for a tool " + socketVariable)
	}
	if l.Socket, err = filepath.Abs(o.Socket); err != nil {
		return nil, err
	}
	o.Timeout = cmp.Or(o.Timeout, defaultTimeout)
	s := &store{options: o, link: l}
	s.epochs.init(o.Dir)
	if err := s.start(); err != nil {
		s.disconnect()
		return nil, err
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	s.stopMonitor = sync.OnceFunc(func() {
		close(stop)
		s.disconnect() // which ends a request of the monitor, and a batch for which the monitor waits
		<-stopped
		s.disconnect() // the monitor may have connected at the last moment
	})
	go func() {
		defer close(stopped)
		s.monitor(stop)
	}()
	return s, nil
}

func (s *store) start() error {
	o := &s.options
	c, err := dial(o.Socket, o.Timeout, s.lose)
	for began := time.Now(); err != nil && time.Since(began) < o.Timeout; c, err = dial(o.Socket, o.Timeout, s.lose) {
		time.Sleep(dialEvery)
	}
	if err == nil {
		err = s.greet(c, o.Discard)
	}
	switch {
	case err != nil:
		return err
	case o.DiskBytes > 0 && s.diskBytes.Load() < 0:
		return errors.New("storage_max_disk is set, and the backend process does not report the size of its store")
	case o.ReadOnly:
		return nil
	case o.Discard:
		if err := probe(c); err != nil {
			return fmt.Errorf("the backend process fails its probe: %w", err)
		}
		return s.erase(c)
	}
	_ = s.saveLink() // so that tools find the socket; the first batch reports a failure
	return nil
}

// greet makes a new connection that of the store, if its stamp matches. With mayBeEmpty an empty store matches too.
func (s *store) greet(c *conn, mayBeEmpty bool) error {
	size, err := c.callForSize(request("HELLO", protocolVersion))
	if err != nil {
		cause := c.end(err)
		if isReply(err) { // the backend process closes the connection behind a refusal, and end may have heard of that first
			cause = unavailable(c.path, err)
		}
		return cause
	}
	found, err := readStamp(c)
	if err != nil {
		return err
	}
	if err := s.link.mismatch(found); err != nil && !(mayBeEmpty && found == stamp{}) {
		return c.end(err)
	}
	s.advanceTo(found)
	s.diskBytes.Store(size)
	s.connMu.Lock()
	defer s.connMu.Unlock()
	s.conn = c // if c has ended already, the monitor finds that out
	s.setOutage(nil)
	return nil
}

// advanceTo notes the stamp of the store. The new token keeps a batch that was given up from passing for the next one.
func (s *store) advanceTo(found stamp) {
	s.link.advanceTo(found)
	s.saved = false
}

// lose begins an outage, if the connection that has ended is that of the store.
func (s *store) lose(c *conn, cause error) {
	s.connMu.Lock()
	defer s.connMu.Unlock()
	if s.conn == c {
		s.conn = nil
		s.setOutage(cause)
	}
}

// setOutage needs connMu.
func (s *store) setOutage(cause error) {
	if s.outage == nil && cause == nil {
		return
	}
	if s.outage = cause; s.options.Outages != nil {
		s.options.Outages.SetOutage(cause)
	}
}

// connection returns that of the store, or the cause of the outage.
func (s *store) connection() (*conn, error) {
	s.connMu.Lock()
	defer s.connMu.Unlock()
	if s.conn == nil {
		return nil, cmp.Or(s.outage, unavailable(s.options.Socket, errStopping))
	}
	return s.conn, nil
}

// disconnect ends the connection, and reports no outage.
func (s *store) disconnect() {
	s.connMu.Lock()
	c := s.conn
	s.conn = nil
	s.connMu.Unlock()
	if c != nil {
		_ = c.end(errStopping)
	}
}

// Interrupt implements backend.Interrupter.
func (s *store) Interrupt() { go s.stopMonitor() }

// monitor finds an outage that no request has met, and ends an outage when the backend process is back.
func (s *store) monitor(stop <-chan struct{}) {
	for pause := true; ; {
		select {
		case <-stop:
			return
		case <-time.After(checkEvery):
		}
		s.writeMu.Lock()
		c, _ := s.connection()
		switch {
		case c != nil:
			if err := s.requireCurrent(c); err != nil {
				s.lose(c, err)
			}
			pause = true
		case pause: // Commands whose prefetch has failed are to fail at once, and not to wait again with their shard blocked.
			pause = false
		default:
			pause = s.reconnect(stop)
		}
		s.writeMu.Unlock()
	}
}

// reconnect reports whether the outage is over. It needs writeMu.
func (s *store) reconnect(stop <-chan struct{}) bool {
	c, err := dial(s.options.Socket, s.options.Timeout, s.lose)
	if err == nil {
		greeted := make(chan error, 1)
		go func() { greeted <- s.greet(c, false) }()
		select {
		case err = <-greeted:
		case <-stop:
			_ = c.end(errStopping)
			<-greeted
			return false
		}
	}
	if err != nil {
		s.connMu.Lock()
		defer s.connMu.Unlock()
		s.setOutage(err)
	}
	return err == nil
}

// requireCurrent ends the connection unless the store still has the stamp of the last batch. It needs writeMu.
func (s *store) requireCurrent(c *conn) error {
	found, err := readStamp(c)
	if err == nil && found != s.link.Current {
		err = c.end(cmp.Or(s.link.mismatch(found), errors.New("its store has changed by itself")))
	}
	return err
}

// saveLink makes the link durable, and with it the last batch flushed. It needs writeMu.
func (s *store) saveLink() error {
	if !s.saved {
		if err := s.link.save(s.options.Dir); err != nil {
			return fmt.Errorf("write %s: %w", LinkName, markFull(err))
		}
		s.saved = true
	}
	s.flushed.Store(s.applied)
	return nil
}

func (s *store) Flushed() uint64 { return s.flushed.Load() }

// Flush does not need the backend process, whose commits are durable.
func (s *store) Flush() error { return s.guard.Do(s.flush) }

func (s *store) flush() error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.flushed.Load() == s.applied {
		return nil
	}
	return s.saveLink()
}

func (s *store) Stats() backend.Stats { return backend.Stats{DiskBytes: max(s.diskBytes.Load(), 0)} }

func (s *store) Close() error {
	return s.guard.Close(func() error {
		s.stopMonitor()
		return s.flush()
	})
}
