package freeport

import (
	"net"
	"strconv"
	"testing"
)

// Linux draws from about 7,000 ports, so it would repeat a dozen of 400 that were merely closed.
func TestReservedPortIsKeptForItsServer(t *testing.T) {
	reserved := map[int]bool{}
	for range 400 {
		port, err := Reserve()
		if err != nil {
			t.Fatal(err)
		}
		if reserved[port] {
			t.Fatalf("port %d is given twice", port)
		}
		reserved[port] = true
	}
	for port := range reserved {
		server, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			t.Fatal(err)
		}
		if err := server.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
