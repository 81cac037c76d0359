package engine

import (
	"slices"
	"testing"
)

// Who may not hear a channel any more hears nothing that is published after the rules have changed, and is
// no client from then on, even if his loop has not come to it yet.
func TestRevokedSubscriber(t *testing.T) {
	e := newEngine(t, Options{}, onShards(1))
	change := func(rules ...string) {
		t.Helper()
		if err := e.Accounts.Set("u", rules, nil); err != nil {
			t.Fatal(err)
		}
	}
	change("on", "nopass", "+@all", "allchannels")
	subscriber := func(name string) *peer {
		p := connect(t, e)
		p.session.Login(e.Accounts.Find("u"))
		if err := p.session.Subscribe(PlainChannel, []byte(name)); err != nil {
			t.Fatal(err)
		}
		return p
	}
	revoked, other := subscriber("news"), subscriber("weather")
	change("resetchannels", "&weather")
	if clients := e.Clients(); slices.Contains(clients, revoked.session) || !slices.Contains(clients, other.session) {
		t.Error("the wrong clients are left")
	}
	e.Publish(PlainChannel, []byte("news"), []byte("secret"))
	e.Publish(PlainChannel, []byte("weather"), []byte("rain"))
	revoked.settle()
	other.settle()
	if len(revoked.out) > 0 || !revoked.closed {
		t.Errorf("closed: %v, and hears %q", revoked.closed, revoked.out)
	}
	if len(other.out) == 0 || other.closed {
		t.Errorf("closed: %v, and hears %q", other.closed, other.out)
	}
}
