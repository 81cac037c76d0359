package peer_test

import (
	"crypto/ed25519"
	"net"
	"strings"
	"testing"

	"hyperkv/cluster/peer"
)

// shake returns what the caller's end of a handshake has come to, and what it has read.
func shake(caller, callee peer.Options) (answered peer.Identity, heard string, err error) {
	wire := new(tapped)
	conn, answered, err := peer.DialCallee(func() (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			if _, err := peer.IdentifyCaller(far, callee); err == nil { // otherwise the caller hears why
				_, _ = far.Read(make([]byte, 1))
			}
		}()
		wire.Conn = near
		return wire, nil
	}, caller, callee.ID)
	if err == nil {
		_ = conn.Close()
	}
	return answered, wire.heard.String(), err
}

func TestLockHoldsInBothDirections(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	_, forged, _ := ed25519.GenerateKey(nil)
	locked := peer.Options{ID: "member", Instance: "instance-of-member",
		Lock: func() *peer.Lock {
			return &peer.Lock{Knows: func(other peer.Identity) bool { return other.Instance == "known" }, Password: "clients", Refusal: "locked"}
		},
		KeyOf: func(id string) ed25519.PublicKey { return map[string]ed25519.PublicKey{"keyed": public}[id] },
	}
	f := func(other peer.Options, wantAdmitted bool) {
		t.Helper()
		answered, heard, err := shake(other, locked)
		if wantAdmitted && (err != nil || answered.Instance != locked.Instance) || !wantAdmitted && (err == nil || strings.Contains(heard, "of-member")) {
			t.Errorf("as the caller: %v, after %q", err, heard)
		}
		if _, _, err = shake(locked, other); (err == nil) != wantAdmitted || err != nil && !peer.IsMismatch(err, other.ID) {
			t.Errorf("as the callee: %v", err)
		}
	}
	f(peer.Options{ID: "old", Instance: "known"}, true)
	f(peer.Options{ID: "old", Instance: "known", Password: "clients"}, true)
	f(peer.Options{ID: "new"}, false)
	f(peer.Options{ID: "new", Password: "wrong", PasswordOptional: true}, false)
	f(peer.Options{ID: "new", Password: "clients"}, true)
	f(peer.Options{ID: "new", Key: private}, false)
	f(peer.Options{ID: "keyed"}, false)
	f(peer.Options{ID: "keyed", Key: forged}, false)
	f(peer.Options{ID: "keyed", Key: private}, true)
}

func TestKnownKeysNeedNoCommonPassword(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	known := func(string) ed25519.PublicKey { return public }
	a, b := peer.Options{ID: "a", Password: "one", Key: private, KeyOf: known}, peer.Options{ID: "b", Password: "other", Key: private, KeyOf: known}
	if _, _, err := shake(a, b); err != nil {
		t.Error(err)
	}
	b.KeyOf = nil
	for _, pair := range [][2]peer.Options{{a, b}, {b, a}} {
		if _, _, err := shake(pair[0], pair[1]); err == nil {
			t.Errorf("%s has called %s, although b insists on its password", pair[0].ID, pair[1].ID)
		}
	}
}

// A tapped connection keeps what it has read.
type tapped struct {
	net.Conn
	heard strings.Builder
}

func (c *tapped) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.heard.Write(p[:n])
	return n, err
}
