package nodeprobe_test

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"testing"

	"hyperkv/cluster/peer"
	"hyperkv/internal/nodeprobe"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

func TestWhatCountsAsAnAnswer(t *testing.T) {
	for reply, want := range map[string]bool{
		"+PONG\r\n$40\r\n" + topology.Hex("b/1") + "\r\n": true,
		"-NOAUTH Authentication required.\r\n-NOAUTH\r\n": true,
		"-ERR max number of clients reached\r\n":          true,
		"+PONG\r\n$40\r\n" + topology.Hex("b/2") + "\r\n": false,
		"+PONG\r\n-" + string(resp.ErrNoCluster) + "\r\n": false,
		"HTTP/1.1 400 Bad Request\r\n\r\n":                false,
		"":                                                false,
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				_, _ = conn.Read(make([]byte, 100))
				_, _ = io.WriteString(conn, reply)
				_ = conn.Close()
			}
		}()
		n := topology.Node{ID: "b/1", Card: topology.Card{Host: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port}}
		if got := nodeprobe.Answers(t.Context(), nil, n, topology.ClientCard{}); (got != "") != want {
			t.Errorf("%q: %q", reply, got)
		}
	}
}

func TestServerThatWantsACertificateAnswers(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.TLS, server.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	port := server.Listener.Addr().(*net.TCPAddr).Port
	for _, card := range []topology.Card{{TLSPort: port}, {Port: port}, {ClusterPort: port}} {
		card.Host = "127.0.0.1"
		if got := nodeprobe.Answers(t.Context(), nil, topology.Node{Card: card}, topology.ClientCard{}); got != server.Listener.Addr().String() {
			t.Errorf("%+v: %q", card, got)
		}
	}
}

func TestClusterPortTellsWhoAnswers(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	network := peer.New(peer.Options{ID: "b/1", Cluster: "shop", Password: "secret"})
	defer network.Close()
	network.Serve(listener)
	for id, want := range map[string]string{"b/1": listener.Addr().String(), "b/2": ""} {
		n := topology.Node{ID: id, Card: topology.Card{Host: "127.0.0.1", ClusterPort: listener.Addr().(*net.TCPAddr).Port}}
		if got := nodeprobe.Answers(t.Context(), nil, n, topology.ClientCard{}); got != want {
			t.Errorf("%s: %q", id, got)
		}
	}
}
