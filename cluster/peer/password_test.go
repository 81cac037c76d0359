package peer_test

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"hyperkv/cluster/peer"
)

func TestNodesNeedOnePasswordInCommon(t *testing.T) {
	// Each end is its password and its previous one, around a slash.
	f := func(caller, callee string, dials int64, want string) {
		synctest.Test(t, func(t *testing.T) {
			ln := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
			a, b := peer.Options{ID: "a", Dial: ln.dial}, peer.Options{ID: "b", Handle: handle}
			a.Password, a.PreviousPassword, _ = strings.Cut(caller, "/")
			b.Password, b.PreviousPassword, _ = strings.Cut(callee, "/")
			start(t, b).Serve(ln)
			network := start(t, a)
			expect(t, network, "b", false, "hello", want)
			answer, err := network.DialAndAsk(t.Context(), func() (net.Conn, error) { return ln.dial(t.Context(), "") }, []byte("hello"))
			if err != nil {
				answer = []byte(err.Error())
			}
			if !strings.Contains(string(answer), want) || ln.dials.Load() != 2*dials {
				t.Errorf("%s calls %s: %s, after %d connections", caller, callee, answer, ln.dials.Load())
			}
		})
	}
	const accepted, refused = "a: hello", "different passwords"
	f("old", "new/old", 1, accepted)
	f("new/old", "old", 2, accepted)
	f("new/old", "new/old", 1, accepted)
	f("new/old", "new", 1, accepted)
	f("new", "new/old", 1, accepted)
	f("old", "new", 1, refused)
	f("new/old", "other/older", 2, refused)
	f("", "new", 1, refused) // an unset previous password is not the empty one
	f("new", "", 1, refused)
}
