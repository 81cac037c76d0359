package nodeprobe

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"hyperkv/internal/topology"
)

const (
	// Patience is how long a node has for its answer.
	Patience = 2 * time.Second
	// replyBytesMax is how much of an answer is read.
	replyBytesMax = 4 << 10
)

// Answers returns an address at which a server answers that may be the node, or "". source is the local address, or nil.
func Answers(ctx context.Context, source net.Addr, n topology.Node, forClients topology.ClientCard) (address string) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	announced := forClients.Over(n.Card)
	announced.Host = cmp.Or(forClients.IPv4, forClients.IPv6, n.Host)
	secureByAddress := map[string]bool{}
	for _, card := range []topology.Card{n.Card, announced} {
		for port, secure := range map[int]bool{card.Port: false, card.TLSPort: true} {
			if port != 0 {
				secureByAddress[net.JoinHostPort(card.Host, strconv.Itoa(port))] = secure
			}
		}
	}
	var first sync.Once
	var probes sync.WaitGroup
	for at, secure := range secureByAddress {
		probes.Go(func() {
			conn, err := (&net.Dialer{LocalAddr: source}).DialContext(ctx, "tcp", at)
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { _ = conn.Close() })
			if mayBe(conn, secure, topology.Hex(n.ID)) {
				first.Do(func() { address = at })
				cancel()
			}
		})
	}
	probes.Wait()
	return address
}

// mayBe reports whether the other end answers, and does not show that it is another than the node with a CLUSTER MYID.
func mayBe(conn net.Conn, secure bool, id string) (answered bool) {
	if secure {
		// A server that wants a client's certificate has shown its own by then.
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error { answered = true; return nil }})
	}
	if _, err := io.WriteString(conn, "PING\r\nCLUSTER MYID\r\n"); err != nil {
		return answered
	}
	lines := bufio.NewScanner(io.LimitReader(conn, replyBytesMax))
	if !lines.Scan() {
		return answered
	}
	if pong := lines.Text(); !strings.HasPrefix(pong, "+") && !strings.HasPrefix(pong, "-") {
		return false
	}
	if lines.Scan() && strings.HasPrefix(lines.Text(), "$") && lines.Scan() {
		return lines.Text() == id
	}
	return !strings.Contains(lines.Text(), "cluster support disabled")
}
