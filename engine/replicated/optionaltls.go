package replicated

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
)

// While cluster_securing names TLS, a node works with nodes that do not have tls_cluster yet: its cluster_port takes both kinds
// of connections, and it dials again without TLS where the other end knows none.

// handshakeRecord is the first byte that a client of TLS sends.
const handshakeRecord = 0x16

// An optionalTLSListener serves TLS to the callers that begin with it.
type optionalTLSListener struct {
	net.Listener
	config *tls.Config
}

// Accept does not wait for the caller's first byte, so a silent caller delays no other.
func (l optionalTLSListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return optionalTLSConn{conn, sync.OnceValue(func() net.Conn {
		peeked := peekedConn{conn, bufio.NewReader(conn)}
		if first, _ := peeked.reader.Peek(1); len(first) == 1 && first[0] == handshakeRecord { // the next read finds an error again
			return tls.Server(peeked, l.config)
		}
		return peeked
	})}, nil
}

// An optionalTLSConn is a socket whose bytes go through the layer that its first byte has chosen. Safe for concurrent use.
type optionalTLSConn struct {
	net.Conn
	layer func() net.Conn
}

func (c optionalTLSConn) Read(p []byte) (int, error)  { return c.layer().Read(p) }
func (c optionalTLSConn) Write(p []byte) (int, error) { return c.layer().Write(p) }

type peekedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// knowsNoTLS reports whether a handshake has failed as it does with a node without tls_cluster, which says so or hangs up.
// A bad certificate is no such failure: it has to show while the cluster can still do without TLS.
func knowsNoTLS(err error) bool {
	return errors.As(err, new(tls.RecordHeaderError)) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}
