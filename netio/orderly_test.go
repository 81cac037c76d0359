package netio_test

import (
	"io"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// With a plain Close, the client's further input would reset the connection, and the replies in the kernel would be lost.
func TestOrderlyCloseLosesNoReplyToAClientThatSends(t *testing.T) {
	const replyBytes = 8 << 20
	backend := &toy{feed: func(s *toySession, _ []byte) {
		s.c.Write(make([]byte, replyBytes))
		s.c.WantOrderlyClose()
		s.c.Close()
	}}
	s := serve(t, backend, netio.Options{})
	for i, clientCloses := range []bool{true, false} {
		c := dial(t, s)
		received, piece := 0, make([]byte, 64<<10)
		for err := error(nil); err != io.EOF; {
			_, _ = c.Write([]byte("more")) // the read tells
			var n int
			if n, err = c.Read(piece); err != nil && err != io.EOF {
				t.Fatalf("after %d bytes: %v", received, err)
			}
			received += n
		}
		if received != replyBytes {
			t.Errorf("%d bytes have arrived", received)
		}
		if clientCloses {
			_ = c.Close()
		}
		testkit.Eventually(t, "the session to end", func() bool { return int(backend.closed.Load()) == i+1 })
	}
}
