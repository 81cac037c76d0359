package migrate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// Server is a server as a Target: keys go to it by RESTORE, many at a time. What is too
// long for that, or of a kind that the server's RESTORE does not know, goes as commands.
type Server struct {
	// Left are the libraries and search indexes that the server would not have, each with its
	// reason. It is there after End.
	Left []Left
	// Unflushed is why the server has kept its libraries in spite of Flush; nil as a rule.
	Unflushed error

	conn      *client.Conn
	out       *bufio.Writer // to conn
	longest   int           // value for RESTORE
	replace   bool
	sameIndex func(rdb.Index, resp.Value) bool
	flushed   bool // libraries that have stayed all the same are replaced
	own       bool // it is a HyperKV
	newest    int  // RDB version that it reads
	writer    *rdb.Writer
	command   commander
	options   [][]byte
	// piecemeal says that a key has gone as commands since the last End that has succeeded.
	piecemeal bool
	// mayLimitRate and limitsConnections report whether some tenant of the server has maxops, or maxclients.
	mayLimitRate, limitsConnections bool

	database    int
	unsent      []pending    // whose commands are in the connection's buffer
	unsentBytes int          // of those commands
	pending     chan pending // whose commands were sent
	over        sync.WaitGroup

	mu       sync.Mutex
	err      error         // the first
	failed   chan struct{} // closed with it
	limited  []pending     // see putOff
	existing []*existing   // see compareExisting
}

// A Left is a library or a search index that was left out.
type Left struct {
	Library string // its name
	Why     error
	Index   string // in the place of Library: words that name the index
}

// A pending is a command whose reply has not come.
type pending struct {
	library   bool                        // it is not about a key, but the library that key names
	restore   bool                        // it is a RESTORE
	identical func(reply resp.Value) bool // it compares an existing key
	database  int
	key       string
	reply     chan<- resp.Value // who waits for it; nil for nobody
	command   []byte            // nil unless it may be sent again
	barrier   bool              // nothing was sent: it is answered behind the replies before it
}

// aboutKey is a pending command about a key, of which it keeps as much as is shown.
func aboutKey(name []byte) pending { return pending{key: string(name[:min(len(name), keyShown)])} }

// keyShown is how much of a key is shown.
const keyShown = 64

const (
	// pendingMax is how many replies may be missing, unsentMax how many commands are sent
	// together, and unsentBytesMax how long they are.
	pendingMax     = 4096
	unsentMax      = 1024
	unsentBytesMax = 64 << 10
	// lastWords is how long to wait for what a server says that has closed the connection.
	lastWords = time.Second
	// RestoreBytesMax is how long a value may be for RESTORE; servers refuse arguments of
	// 512 MiB, and hold all of one in memory.
	RestoreBytesMax = 64 << 20
)

// ServerOptions say how a server is written to.
type ServerOptions struct {
	Replace bool // keys that are there already
	Flush   bool // delete its keys and libraries before
	// SameIndex, if set, reports whether the server's reply to FT.INFO shows a definition. Such an index is not Left.
	SameIndex func(x rdb.Index, info resp.Value) bool
}

// NewServer connects to a server. Close it when done.
func NewServer(ctx context.Context, a Address, o ServerOptions) (*Server, error) {
	conn, err := dial(ctx, a)
	if err != nil {
		return nil, err
	}
	s := &Server{conn: conn, longest: RestoreBytesMax, replace: o.Replace, sameIndex: o.SameIndex, newest: versionUsual, pending: make(chan pending, pendingMax), failed: make(chan struct{})}
	s.out = bufio.NewWriterSize(conn, writeBytes)
	if err := s.begin(); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", a.Host, err)
	}
	s.writer = rdb.NewWriter(nil, s.newest)
	if s.own {
		s.writer.Own()
	}
	if s.command.annexes {
		s.writer.KeepAnnexes()
	}
	s.command.emit = func(command []byte) error { return s.sendPiece(s.command.key, command) }
	s.over.Go(s.receive)
	if o.Flush {
		if err := s.empty(); err != nil {
			s.Close()
			return nil, fmt.Errorf("%s: %w", a.Host, err)
		}
	}
	return s, nil
}

// begin finds out whether the server is there for us, and which.
func (s *Server) begin() error {
	if _, err := runCommand(s.conn, "PING"); err != nil {
		return fmt.Errorf("PING: %w", err)
	}
	info, err := runCommand(s.conn, "INFO", "server")
	var refused resp.Error
	switch {
	case err == nil:
		if s.meet(info.Text()); s.own {
			s.askLimits()
		}
	case !errors.As(err, &refused): // who may not ask is content with the usual version
		return fmt.Errorf("INFO: %w", err)
	default:
		s.mayLimitRate = true // a tenant may not ask
	}
	return nil
}

// empty deletes all keys and libraries of the server.
func (s *Server) empty() (err error) {
	s.flushed = true
	s.Unflushed, err = flushAll(func(args ...[]byte) error {
		v, err := s.ask(args...)
		if err == nil {
			err = v.Err()
		}
		return err
	})
	return err
}

// flushAll deletes keys and libraries by run. A server that knows no libraries has none. If it only refuses
// to delete them, the keys are gone already and the import has to go on: that refusal is unflushed.
func flushAll(run func(args ...[]byte) error) (unflushed, err error) {
	if err := run([]byte("FLUSHALL")); err != nil {
		return nil, fmt.Errorf("FLUSHALL: %w", err)
	}
	switch err := run([]byte("FUNCTION"), []byte("FLUSH")); {
	case err == nil || strings.HasPrefix(err.Error(), "ERR unknown command"):
		return nil, nil
	case replyCode(err) != "" && !passing(err):
		return err, nil
	default:
		return nil, fmt.Errorf("FUNCTION FLUSH: %w", err)
	}
}

// meet learns from INFO who the server is.
func (s *Server) meet(info string) {
	s.own = field(info, "server_name") == "hyperkv"
	s.command.annexes = keepsAnnexes(info)
	switch m, n := redisVersion(info); {
	case s.own, m > 7 || m == 7 && n >= 4: // HyperKV's redis_version is a setting
		s.newest = 12
	case m == 7 && n >= 2:
		s.newest = 11
	}
}

// redisVersion reads the major and minor version from INFO.
func redisVersion(info string) (major, minor int) {
	first, rest, _ := strings.Cut(field(info, "redis_version"), ".")
	second, _, _ := strings.Cut(rest, ".")
	major, _ = strconv.Atoi(first)
	minor, _ = strconv.Atoi(second)
	return major, minor
}

func field(info, name string) string {
	_, value, _ := strings.Cut("\r\n"+info, "\r\n"+name+":")
	value, _, _ = strings.Cut(value, "\r\n")
	return value
}

// Close ends the connection.
func (s *Server) Close() {
	s.fail(errors.New("closed"))
	close(s.pending)
	s.over.Wait()
	s.conn.Close()
}

// fail notes the first error, and lets nobody wait any more.
func (s *Server) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
		close(s.failed)
		s.conn.Close()
	}
}

func (s *Server) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// receive reads replies.
func (s *Server) receive() {
	for p := range s.pending {
		if s.failure() != nil {
			continue
		}
		if p.barrier {
			p.reply <- resp.Value{}
			continue
		}
		v, err := s.conn.Receive()
		if err != nil {
			s.fail(lostError{whatServerDid(err)})
			continue
		}
		if p.reply != nil {
			p.reply <- v
		} else if !s.putOff(p, v.Err()) {
			s.judge(p, v)
		}
	}
}

// judge looks at the reply to a command about a key.
func (s *Server) judge(p pending, v resp.Value) {
	switch err := v.Err(); {
	case p.identical != nil:
		s.judgeComparison(p, v)
	case err != nil && p.restore && replyCode(err) == "BUSYKEY":
		s.noteRefusedRestore(p.command)
	case err != nil:
		s.refused(p, err)
	}
}

// refused says what a server would not do.
func (s *Server) refused(p pending, err error) {
	switch {
	case p.library && libraryExists(err):
		s.fail(fmt.Errorf("the library of functions %q is there already: %w", p.key, err))
	case p.library:
		s.Left = append(s.Left, Left{Library: p.key, Why: err})
	case strings.HasPrefix(err.Error(), "BUSYKEY"):
		s.fail(fmt.Errorf("the key %q in database %d is there already: %w", p.key, p.database, err))
	default:
		s.fail(fmt.Errorf("the key %q in database %d: %w", p.key, p.database, err))
	}
}

// send sends a command whose reply is read later, together with others. It keeps the command, in case of a rate limit.
func (s *Server) send(p pending, command []byte) error {
	if _, err := s.compareExisting(); err != nil {
		return err
	}
	p.command = command
	if err := s.enqueue(p, command); err != nil || !s.isLimited() {
		return err
	}
	return s.repeatLimited()
}

// enqueue is send for a command that is borrowed.
func (s *Server) enqueue(p pending, command []byte) error {
	s.unsentBytes += len(command)
	p.database = s.database
	s.unsent = append(s.unsent, p)
	if _, err := s.out.Write(command); err != nil {
		return s.broken(err)
	}
	if len(s.unsent) >= unsentMax || s.unsentBytes >= unsentBytesMax {
		return s.flush()
	}
	return s.failure()
}

// flush sends what was collected.
func (s *Server) flush() error {
	if err := s.out.Flush(); err != nil {
		return s.broken(err)
	}
	for _, p := range s.unsent {
		select {
		case s.pending <- p:
		case <-s.failed:
			return s.failure()
		}
	}
	clear(s.unsent)
	s.unsent, s.unsentBytes = s.unsent[:0], 0
	return nil
}

// broken is called when nothing can be sent any more. The server may have said why.
func (s *Server) broken(err error) error {
	select {
	case <-s.failed:
	case <-time.After(lastWords):
		s.fail(lostError{whatServerDid(err)})
	}
	return s.failure()
}

// ask sends a command and waits for its reply, and so for all before it.
func (s *Server) ask(args ...[]byte) (v resp.Value, err error) {
	if err := s.repeatLimited(); err != nil {
		return v, err
	}
	sent, err := s.compareExisting()
	if sent && err == nil {
		err = s.repeatLimited()
	}
	if err != nil {
		return v, err
	}
	return s.roundTrip(encode(args...))
}

// roundTrip sends a command until no rate limit refuses it, and returns its reply. Without a command it only waits for all replies.
func (s *Server) roundTrip(command []byte) (v resp.Value, err error) {
	for reply := make(chan resp.Value, 1); ; time.Sleep(ratePause) {
		if err := s.enqueue(pending{reply: reply, barrier: command == nil}, command); err != nil {
			return v, err
		}
		if err := s.flush(); err != nil {
			return v, err
		}
		select {
		case v = <-reply:
		case <-s.failed:
		}
		if err := s.failure(); err != nil || !isRateLimit(v.Err()) {
			return v, err
		}
	}
}

var (
	wordRestore   = []byte("RESTORE")
	wordReplace   = []byte("REPLACE")
	wordAbsTTL    = []byte("ABSTTL")
	wordIdleTime  = []byte("IDLETIME")
	wordFrequency = []byte("FREQ")
)

func (s *Server) selectFor(k *rdb.Key) error {
	if k.Database != s.database {
		// What follows must not land in the database before.
		v, err := s.ask([]byte("SELECT"), number(int64(k.Database)))
		if err == nil {
			err = v.Err()
		}
		if err != nil {
			return fmt.Errorf("SELECT %d, for the key %.64q: %w", k.Database, k.Name, err)
		}
		s.database = k.Database
	}
	return nil
}

// Key implements Target.
func (s *Server) Key(k *rdb.Key, raw []byte) error {
	if err := s.selectFor(k); err != nil {
		return err
	}
	if len(raw) > s.longest {
		return s.byCommands(k, raw)
	}
	w := s.writer
	w.Reset()
	if err := w.Value(k.Type, raw); err != nil {
		return fmt.Errorf("the key %.64q: %w", k.Name, err)
	}
	if w.Version() > s.newest && !(s.command.annexes && k.Type.Kind() == rdb.Stream) {
		return s.byCommands(k, raw)
	}
	s.options = append(s.options[:0], wordRestore, k.Name, number(k.Deadline), w.Payload(), wordAbsTTL)
	if s.replace {
		s.options = append(s.options, wordReplace)
	}
	switch {
	case k.Frequency >= 0:
		s.options = append(s.options, wordFrequency, number(int64(k.Frequency)))
	case k.Idle >= 0:
		s.options = append(s.options, wordIdleTime, number(k.Idle))
	}
	p := aboutKey(k.Name)
	p.restore = true
	return s.send(p, encode(s.options...))
}

// byCommands makes a key by commands.
func (s *Server) byCommands(k *rdb.Key, raw []byte) error {
	s.piecemeal = true
	if s.replace {
		if s.mayLimitRate {
			if err := s.repeatLimited(); err != nil {
				return err
			}
		}
		if err := s.sendPiece(k.Name, encode([]byte("DEL"), k.Name)); err != nil {
			return err
		}
	} else {
		v, err := s.ask([]byte("EXISTS"), k.Name)
		if err == nil {
			err = v.Err()
		}
		if err == nil && v.Int != 0 {
			s.noteExisting(k.Name, k.Deadline, rdb.RawPayload(k.Type, raw))
			return s.End()
		}
		if err != nil {
			return err
		}
	}
	if err := s.command.value(k, raw); err != nil {
		if failure := s.failure(); failure != nil {
			return failure
		}
		return fmt.Errorf("the key %.64q: %w", k.Name, err)
	}
	return nil
}

// Library implements Target.
func (s *Server) Library(source []byte) error {
	refusal, err := s.loadLibrary(source, s.replace || s.flushed)
	if err == nil && refusal != nil {
		name, _ := rdb.FunctionName(source)
		s.refused(pending{library: true, key: name}, refusal)
	}
	return err
}

func loadingLibrary(source []byte, replace bool) [][]byte {
	if replace {
		return [][]byte{[]byte("FUNCTION"), []byte("LOAD"), wordReplace, source}
	}
	return [][]byte{[]byte("FUNCTION"), []byte("LOAD"), source}
}

func libraryExists(err error) bool { return strings.HasSuffix(err.Error(), "already exists") }

// End implements Target.
func (s *Server) End() error {
	_, err := s.ask([]byte("PING"))
	s.piecemeal = s.piecemeal && err != nil
	return err
}
