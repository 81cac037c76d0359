package sites

import (
	"net"
	"testing"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/internal/topology"
)

// The other site accepts each link, and then sends what cannot be merged. A busy machine only makes the pauses longer.
func TestLinkThatBreaksAgainBacksOff(t *testing.T) {
	all := newSites(t, 2)
	listener, err := net.Listen("tcp", all[1].address)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	linked := make(chan time.Time, 1000)
	other := sitelink.Options{Site: 2, Beat: func() []byte { return []byte{0, topology.Level} }}
	serve := func(raw net.Conn) {
		conn, err := other.Admit(t.Context(), raw)
		if err != nil {
			return
		}
		defer conn.Close()
		for err == nil {
			var wanted []byte
			var beat bool
			if wanted, beat, _, err = conn.Receive(); err == nil && !beat {
				linked <- time.Now()
				_, _ = conn.Send(wanted) // the site tells what has failed
				_, _ = conn.Send([]byte("\xff\xff\xff"))
				for err == nil {
					_, _, _, err = conn.Receive()
				}
			}
		}
	}
	go func() {
		for raw, err := listener.Accept(); err == nil; raw, err = listener.Accept() {
			go serve(raw)
		}
	}()
	one := all[0]
	one.start()
	one.awaitReply("malformed", "CRDT.STATUS")
	first := <-linked
	for range 5 {
		<-linked
	}
	if took := (<-linked).Sub(first); took < (50+100+200+400+800+1000)*time.Millisecond {
		t.Errorf("seven links within %v", took)
	}
}
