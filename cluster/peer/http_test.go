package peer

import (
	"errors"
	"net"
	"testing"
)

// The ports for nodes and for sites end an HTTP request at its first bytes, whatever its body is.
func TestHTTPRequestIsNoGreeting(t *testing.T) {
	web, port := net.Pipe()
	defer port.Close()
	go func() {
		defer web.Close()
		_, _ = web.Write([]byte("POST / HTTP/1.1\r\nHost: localhost\r\n\r\n"))
		_ = writeNote(web, note{Oldest: version, Newest: version, Cluster: "c", From: "b"})
	}()
	if _, err := IdentifyCaller(port, Options{ID: "a", Cluster: "c"}); !errors.Is(err, errStranger) {
		t.Errorf("%v, want %v", err, errStranger)
	}
}
