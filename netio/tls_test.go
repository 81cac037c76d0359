package netio_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// overTLS makes the servers of serve speak TLS, and their clients; nil is without.
var overTLS *bothEnds

// bothEnds are how a server and its clients speak TLS.
type bothEnds struct{ server, client *tls.Config }

func newEnds(t testing.TB) (*bothEnds, *testkit.Authority) {
	a := testkit.NewAuthority(t, "testers")
	return &bothEnds{
		server: &tls.Config{Certificates: []tls.Certificate{a.Sign("server").Pair}, DynamicRecordSizingDisabled: true},
		client: &tls.Config{RootCAs: a.Pool(), ServerName: "server"},
	}, a
}

// tlsClient is a client that speaks TLS, and its socket.
type tlsClient struct {
	*tls.Conn
	tcp *net.TCPConn
}

func (c tlsClient) SetLinger(seconds int) error   { return c.tcp.SetLinger(seconds) }
func (c tlsClient) SetReadBuffer(bytes int) error { return c.tcp.SetReadBuffer(bytes) }

// What is true of connections is so over TLS, too: held replies, promised ones, and moves
// between loops included, in both of the versions that are spoken.
func TestOverTLS(t *testing.T) {
	ends, _ := newEnds(t)
	overTLS = ends
	defer func() { overTLS, holdReplies, promiseReplies, scatterConns = nil, false, false, false }()
	for _, mode := range []struct {
		name                   string
		version                uint16
		held, promised, moving bool
	}{
		{name: "direct", version: tls.VersionTLS13},
		{name: "held", version: tls.VersionTLS13, held: true},
		{name: "moving", version: tls.VersionTLS13, moving: true},
		{name: "promised and moving", version: tls.VersionTLS12, promised: true, moving: true},
	} {
		if testing.Short() && mode.held == mode.promised {
			continue
		}
		t.Run(mode.name, func(t *testing.T) {
			ends.client.MaxVersion = mode.version
			holdReplies, promiseReplies, scatterConns = mode.held, mode.promised, mode.moving
			runAll(t,
				named{"order", TestOrderUnderPartialWrites}, named{"big", TestBigWrite},
				named{"half close", TestHalfClose}, named{"lost", TestWriteToLostClient}, named{"random", TestConnectionsAtRandom},
				named{"shutdown", TestShutdownFlushes}, named{"echo", testEcho})
			if mode.moving || mode.promised {
				return
			}
			runAll(t,
				named{"slow", TestSlowReaderIsBounded}, named{"drained", TestNotifyDrainedAtOnce}, named{"close inside", TestCloseInsideFeed},
				named{"close now", TestCloseNowDropsTheQueue}, named{"close others", TestCloseOthers}, named{"refused", TestRefusedByOpen},
				named{"wake", TestWakeIsNeverLost}, named{"bounded shutdown", TestShutdownIsBounded})
		})
	}
}

// serveTLS starts a server that echoes, with and without TLS, and returns its log.
func serveTLS(t testing.TB, server func() *tls.Config, backend *toy, o netio.Options) (s *netio.Server, plain, secure string, log *safeBuffer) {
	t.Helper()
	log = &safeBuffer{}
	o.Port, o.TLSPorts, o.TLS, o.Log = -1, []int{-1}, server, slog.New(slog.NewTextHandler(log, nil))
	s = serve(t, backend, o)
	for _, l := range s.Listeners() {
		if l.TLS {
			secure = l.String()
		} else {
			plain = l.String()
		}
	}
	return s, plain, secure, log
}

type safeBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// inPieces is a socket that sends every byte alone.
type inPieces struct{ net.Conn }

func (c inPieces) Write(p []byte) (n int, err error) {
	for i := range p {
		if _, err := c.Conn.Write(p[i : i+1]); err != nil {
			return i, err
		}
	}
	return len(p), nil
}

// Handshake and records may come byte by byte.
func TestTLSInPieces(t *testing.T) {
	ends, _ := newEnds(t)
	_, _, secure, _ := serveTLS(t, func() *tls.Config { return ends.server }, &toy{}, netio.Options{})
	socket, err := net.Dial("tcp", secure)
	if err != nil {
		t.Fatal(err)
	}
	c := tls.Client(inPieces{socket}, ends.client)
	defer c.Close()
	for _, text := range []string{"hello", strings.Repeat("long ", 300)} {
		ask(t, c, text, text)
	}
}

// Who does not come to terms with the server is let go, and the log says why. Others are served
// meanwhile.
func TestFailedHandshakes(t *testing.T) {
	ends, authority := newEnds(t)
	ends.server.ClientCAs, ends.server.ClientAuth = authority.Pool(), tls.RequireAndVerifyClientCert
	stranger := testkit.NewAuthority(t, "strangers")
	known := ends.client.Clone()
	known.Certificates = []tls.Certificate{authority.Sign("client").Pair}

	f := func(name, want string, misbehave func(plain, secure string) net.Conn) {
		t.Run(name, func(t *testing.T) {
			s, plain, secure, log := serveTLS(t, func() *tls.Config { return ends.server }, &toy{}, netio.Options{})
			if name == "stalled" { // the other client has no more time either
				s.SetHandshakeTime(2 * time.Second)
			}
			c := misbehave(plain, secure)
			defer c.Close()
			good, err := tls.Dial("tcp", secure, known)
			if err != nil {
				t.Fatal(err)
			}
			defer good.Close()
			ask(t, good, "hello", "hello")
			testkit.Eventually(t, "a line in the log that says "+want, func() bool { return strings.Contains(log.String(), want) })
			if plain == "" || c.RemoteAddr().String() == plain {
				return
			}
			_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
			if _, err := io.Copy(io.Discard, c); err != nil && strings.Contains(err.Error(), "timeout") {
				t.Errorf("the connection is still there: %v", err)
			}
			testkit.Eventually(t, "only the other is left", func() bool { return s.Connections() == 1 })
		})
	}
	raw := func(address, text string) net.Conn {
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, text); err != nil {
			t.Fatal(err)
		}
		return c
	}
	with := func(change func(c *tls.Config)) func(plain, secure string) net.Conn {
		return func(_, secure string) net.Conn {
			config := known.Clone()
			change(config)
			c := raw(secure, "")
			_ = tls.Client(c, config).Handshake()
			return c
		}
	}
	f("no TLS", "the client does not speak TLS", func(_, secure string) net.Conn { return raw(secure, "*1\r\n$4\r\nPING\r\n") })
	f("garbage", "no TLS connection with", func(_, secure string) net.Conn {
		return raw(secure, "\x16\x03\x01\x00\x10"+strings.Repeat("\xff", 16))
	})
	f("stalled", "did not finish the handshake in time", func(_, secure string) net.Conn { return raw(secure, "\x16\x03\x01") })
	f("TLS elsewhere", "the client speaks TLS, and", func(plain, _ string) net.Conn {
		c := raw(plain, "")
		go func() { _ = tls.Client(c, known).Handshake() }()
		return c
	})
	f("no certificate", "the client shows no certificate", with(func(c *tls.Config) { c.Certificates = nil }))
	f("a stranger's", "is signed by CN=strangers, who is not trusted here",
		with(func(c *tls.Config) {
			c.Certificates = nil
			pair := stranger.Sign("client").Pair
			c.GetClientCertificate = show(&pair)
		}))
	f("an old one", "has expired on", with(func(c *tls.Config) {
		pair := authority.Sign("client", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }).Pair
		c.GetClientCertificate = show(&pair)
	}))
	f("an old version", "client offered only unsupported versions", with(func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS10, tls.VersionTLS10 }))
	f("no trust", "does not take the certificate of the server", with(func(c *tls.Config) { c.RootCAs = stranger.Pool() }))
}

func show(pair *tls.Certificate) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
}

// Somebody who only wants to know whether the port is open leaves no line.
func TestProbesAreQuiet(t *testing.T) {
	ends, _ := newEnds(t)
	_, _, secure, log := serveTLS(t, func() *tls.Config { return ends.server }, &toy{}, netio.Options{})
	for range 3 {
		c, err := net.Dial("tcp", secure)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	}
	c, err := tls.Dial("tcp", secure, ends.client)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ask(t, c, "hello", "hello")
	if log.String() != "" {
		t.Errorf("it is logged: %s", log)
	}
}

// A client is told that nothing follows, behind all that was to be said.
func TestCloseNotify(t *testing.T) {
	ends, _ := newEnds(t)
	ends.client.MaxVersion = tls.VersionTLS12 // which does not hide what a record is
	f := func(name string, backend *toy, end func(s *netio.Server, c net.Conn)) {
		t.Run(name, func(t *testing.T) {
			s, _, secure, _ := serveTLS(t, func() *tls.Config { return ends.server }, backend, netio.Options{})
			socket, err := net.Dial("tcp", secure)
			if err != nil {
				t.Fatal(err)
			}
			seen := &recording{Conn: socket}
			c := tls.Client(seen, ends.client)
			if err := c.Handshake(); err != nil {
				t.Fatal(err)
			}
			end(s, c)
			text, err := io.ReadAll(c)
			if err != nil || string(text) != "bye" {
				t.Errorf("%q, %v", text, err)
			}
			if last := seen.lastRecord(); last != 21 {
				t.Errorf("the last record has type %d, not that of alerts", last)
			}
			c.Close()
		})
	}
	closes := func(how func(c *netio.Conn)) *toy {
		return &toy{feed: func(s *toySession, _ []byte) { s.c.Write([]byte("bye")); how(s.c) }}
	}
	say := func(_ *netio.Server, c net.Conn) { _, _ = io.WriteString(c, "quit") }
	f("Close", closes((*netio.Conn).Close), say)
	f("CloseNow", closes((*netio.Conn).CloseNow), say)
	f("client first", closes(func(*netio.Conn) {}), func(_ *netio.Server, c net.Conn) {
		_, _ = io.WriteString(c, "quit")
		_ = c.(*tls.Conn).CloseWrite()
	})
	f("shutdown", closes(func(*netio.Conn) {}), func(s *netio.Server, c net.Conn) {
		ask(t, c, "hello", "")
		testkit.Eventually(t, "the answer", func() bool { return true })
		time.Sleep(50 * time.Millisecond)
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	f("refused", &toy{open: func(*toyLoop, *netio.Conn) error { return refusal("bye") }}, func(*netio.Server, net.Conn) {})
}

// recording keeps what is read.
type recording struct {
	net.Conn
	read []byte
}

func (r *recording) Read(p []byte) (int, error) {
	n, err := r.Conn.Read(p)
	r.read = append(r.read, p[:n]...)
	return n, err
}

func (r *recording) lastRecord() (kind byte) {
	for p := r.read; len(p) >= 5; {
		kind = p[0]
		p = p[min(len(p), 5+int(p[3])<<8+int(p[4])):]
	}
	return kind
}

// Certificates are exchanged for who comes, and not for who is there.
func TestOtherCertificates(t *testing.T) {
	ends, authority := newEnds(t)
	var current atomic.Pointer[tls.Config]
	current.Store(ends.server)
	_, _, secure, _ := serveTLS(t, current.Load, &toy{}, netio.Options{})
	dial := func(want string) *tls.Conn {
		t.Helper()
		c, err := tls.Dial("tcp", secure, ends.client)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if got := c.ConnectionState().PeerCertificates[0].Subject.CommonName; got != want {
			t.Errorf("the server shows the certificate of %s, not %s", got, want)
		}
		ask(t, c, "hello", "hello")
		return c
	}
	before := dial("server")
	next := ends.server.Clone()
	next.Certificates = []tls.Certificate{authority.Sign("next", func(c *x509.Certificate) { c.DNSNames = []string{"server"} }).Pair}
	current.Store(next)
	dial("next")
	ask(t, before, "still here", "still here")
}

// Those with whom hands are shaken are counted, and nobody is let in for whom there is no room.
func TestAdmission(t *testing.T) {
	ends, _ := newEnds(t)
	const room = 3
	s, _, secure, log := serveTLS(t, func() *tls.Config { return ends.server }, &toy{}, netio.Options{Admit: func(shaking int) bool { return shaking < room }})
	var silent []net.Conn
	open := func(c net.Conn, patience time.Duration) bool {
		_ = c.SetReadDeadline(time.Now().Add(patience))
		_, err := c.Read(make([]byte, 1))
		return err != nil && strings.Contains(err.Error(), "timeout")
	}
	for range room {
		c, err := net.Dial("tcp", secure)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		silent = append(silent, c)
	}
	for _, c := range silent {
		if !open(c, 100*time.Millisecond) {
			t.Fatal("somebody for whom there is room was not let in")
		}
	}
	c, err := net.Dial("tcp", secure)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if open(c, 3*time.Second) {
		t.Error("somebody was let in for whom there is no room")
	}
	silent[0].Close()
	testkit.Eventually(t, "room for another", func() bool {
		c, err := tls.Dial("tcp", secure, ends.client)
		if err != nil {
			return false
		}
		defer c.Close()
		ask(t, c, "hello", "hello")
		return true
	})
	if err := s.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	if strings.Contains(log.String(), "did not finish the handshake in time") {
		t.Error("the shutdown waits until handshakes time out")
	}
}

// openssl does what crypto/tls does not: its K asks for new keys, and R begins another handshake.
func TestOpenSSL(t *testing.T) {
	testkit.Program(t, "openssl")
	ends, authority := newEnds(t)
	_, _, secure, _ := serveTLS(t, func() *tls.Config { return ends.server }, &toy{}, netio.Options{})
	run := func(version string, lines ...string) string {
		cmd := exec.Command("openssl", "s_client", "-connect", secure, "-CAfile", authority.File, version)
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out := &safeBuffer{}
		cmd.Stdout, cmd.Stderr = out, out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		for _, line := range lines { // a command has to come alone
			answer := cmp.Or(map[string]string{"K": "KEYUPDATE", "R": "RENEGOTIATING"}[line], "\n"+line+"\n")
			before := strings.Count(out.String(), answer)
			_, _ = io.WriteString(in, line+"\n")
			testkit.Eventually(t, testkit.Last(out.String), func() bool { return len(ended) > 0 || strings.Count(out.String(), answer) > before })
		}
		in.Close()
		<-ended
		return out.String()
	}
	if out := run("-tls1_3", "one", "K", "two", "K", "three"); strings.Count(out, "KEYUPDATE") != 2 || !strings.Contains(out, "\nthree\n") {
		t.Errorf("new keys: %s", out)
	}
	if out := run("-tls1_2", "one", "R", "two"); !strings.Contains(out, "RENEGOTIATING") || strings.Contains(out, "\ntwo\n") {
		t.Errorf("another handshake: %s", out)
	}
}

func startTLSChild(t *testing.T, env ...string) *child {
	ends, authority := newEnds(t)
	id := authority.Sign("server")
	overTLS = ends
	t.Cleanup(func() { overTLS = nil })
	return startChild(t, "echo over TLS", append(env, "NETIO_TEST_CERT="+id.CertFile, "NETIO_TEST_KEY="+id.KeyFile)...)
}

func TestOutOfDescriptorsOverTLS(t *testing.T) {
	testOutOfDescriptors(t, startTLSChild(t, "NETIO_TEST_FILES=40"))
}

// An idle connection over TLS costs at most 12 KiB.
func TestIdleTLSConnectionMemory(t *testing.T) { testIdleMemory(t, startTLSChild(t), 12<<10) }
