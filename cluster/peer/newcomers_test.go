package peer_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"hyperkv/cluster/peer"
)

func TestLockedPortTellsANewcomerNothing(t *testing.T) {
	locked := peer.Options{ID: "id-of-member", Instance: "instance-of-member", LockFor: func(caller peer.Identity) *peer.Lock {
		if caller.ID == "known" {
			return nil
		}
		return &peer.Lock{Password: "clients", Refusal: "locked"}
	}}
	f := func(caller peer.Options, to string, wantAdmitted bool) {
		t.Helper()
		near, far := net.Pipe()
		defer near.Close()
		defer far.Close()
		go func() { _, _ = peer.Admit(far, locked) }() // the caller hears the outcome
		wire := &tapped{Conn: near}
		_, err := peer.IdentifyCallee(wire, caller, to)
		if (err == nil) != wantAdmitted || !wantAdmitted && strings.Contains(wire.heard.String(), "of-member") {
			t.Errorf("%s: %v, after %q", fmt.Sprint(caller.ID, caller.Password, caller.PasswordOptional), err, &wire.heard)
		}
	}
	f(peer.Options{ID: "known"}, "", true)
	f(peer.Options{ID: "new"}, "", false)
	f(peer.Options{ID: "new"}, "other", false)
	f(peer.Options{ID: "new", Cluster: "other"}, "", false)
	f(peer.Options{ID: "new", Password: "clients"}, "", false)
	f(peer.Options{ID: "new", Password: "wrong", PasswordOptional: true}, "", false)
	f(peer.Options{ID: "new", Password: "clients", PasswordOptional: true}, "", true)
	f(peer.Options{ID: "new", Password: "clients", PasswordOptional: true}, "id-of-member", true)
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
