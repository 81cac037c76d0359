package netio_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"hyperkv/netio"
)

func TestLongInputIsReadIntoTheBackendsRoom(t *testing.T) {
	sent := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent) // it never fails
	var received []byte
	bytesInRoom := 0
	backend := &toy{room: make([]byte, 100_000)}
	backend.feed = func(s *toySession, data []byte) {
		if received = append(received, data...); &data[0] == &backend.room[0] {
			bytesInRoom += len(data)
		}
		time.Sleep(time.Millisecond) // so that more is waiting in the socket
		if len(received) < len(sent) {
			return
		}
		switch {
		case string(received) != string(sent):
			s.c.Write([]byte("damaged"))
		case bytesInRoom == 0:
			s.c.Write([]byte("no room"))
		default:
			s.c.Write([]byte("in room"))
		}
	}
	ask(t, dial(t, serve(t, backend, netio.Options{})), string(sent), "in room")
}
