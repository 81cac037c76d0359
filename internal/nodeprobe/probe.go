package nodeprobe

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"hyperkv/cluster/peer"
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
	var first sync.Once
	var probes sync.WaitGroup
	probe := func(host string, port int, ask question) {
		at := net.JoinHostPort(host, strconv.Itoa(port))
		for _, ask := range []question{ask, ask.overTLS} { // the node may have been restarted with or without TLS
			probes.Go(func() {
				conn, err := (&net.Dialer{LocalAddr: source}).DialContext(ctx, "tcp", at)
				if err != nil {
					return
				}
				context.AfterFunc(ctx, func() { _ = conn.Close() })
				if answered, another := ask(conn, n.ID); answered && !another {
					first.Do(func() { address = at })
					cancel()
				}
			})
		}
	}
	if n.ClusterPort != 0 {
		probe(n.Host, n.ClusterPort, askAsNode)
	}
	for _, card := range slices.Compact([]topology.Card{n.Card, Announced(n, forClients)}) {
		for _, port := range []int{card.Port, card.TLSPort} {
			if port != 0 {
				probe(card.Host, port, askAsClient)
			}
		}
	}
	probes.Wait()
	return address
}

// Announced is a node's card with the address at which clients are told to find the node.
func Announced(n topology.Node, forClients topology.ClientCard) topology.Card {
	card := forClients.Over(n.Card)
	card.Host = cmp.Or(forClients.IPv4, forClients.IPv6, n.Host)
	return card
}

// A question finds out whether the other end answers, and whether it shows that it is another than the node with an ID.
type question func(conn net.Conn, id string) (answered, another bool)

// overTLS takes a certificate for an answer: a server that wants the client's certificate says no more.
func (ask question) overTLS(conn net.Conn, id string) (answered, another bool) {
	shown := func(tls.ConnectionState) error { answered = true; return nil }
	_, another = ask(tls.Client(conn, &tls.Config{InsecureSkipVerify: true, VerifyConnection: shown}), id)
	return answered, another
}

// askAsNode greets in the name of no real cluster. A node's refusal has its ID.
func askAsNode(conn net.Conn, id string) (answered, another bool) {
	err := peer.Introduce(conn, peer.Options{ID: "probe", Cluster: "(a probe before a recovery)"}, id)
	return peer.IsMismatch(err, id), peer.IsMisdirected(err, id)
}

func askAsClient(conn net.Conn, id string) (answered, another bool) {
	if _, err := io.WriteString(conn, "PING\r\nCLUSTER MYID\r\n"); err != nil {
		return false, false
	}
	lines := bufio.NewScanner(io.LimitReader(conn, replyBytesMax))
	if !lines.Scan() {
		return false, false
	}
	if pong := lines.Text(); !strings.HasPrefix(pong, "+") && !strings.HasPrefix(pong, "-") {
		return true, true
	}
	if lines.Scan() && strings.HasPrefix(lines.Text(), "$") && lines.Scan() {
		return true, lines.Text() != topology.Hex(id)
	}
	return true, strings.Contains(lines.Text(), "cluster support disabled")
}
