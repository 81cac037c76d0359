package testkit

import (
	"testing"

	"hyperkv/resp"
)

// A Doer runs commands: a Client, or one of the engine's own.
type Doer interface {
	Do(args ...string) (resp.Value, error)
}

// Must runs a command that has to succeed, and ends the test if it does not.
func Must(t testing.TB, c Doer, args ...string) resp.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		t.Fatalf("%.200q: %v", args, err)
	}
	return v
}

// Ask runs a command that must have a reply, and returns it as redis-cli shows it.
func Ask(t testing.TB, c Doer, args ...string) string {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return v.String()
}

// Expect runs a command and compares its reply.
func Expect(t testing.TB, c Doer, want string, args ...string) {
	t.Helper()
	if got := Ask(t, c, args...); got != want {
		t.Errorf("%q: %s, want %s", args, got, want)
	}
}

// Connect is a connection to a server until the test ends.
func Connect(t testing.TB, s *Server) *Conn {
	t.Helper()
	return ConnectTo(t, s.Network, s.Addr)
}

// ConnectTo is Connect for a server at an address.
func ConnectTo(t testing.TB, network, addr string) *Conn {
	t.Helper()
	c, err := Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Digest returns DEBUG DIGEST of a server. A refusal ends the test, because two refusals would compare as equal.
func Digest(t testing.TB, c Doer) string {
	t.Helper()
	return Must(t, c, "DEBUG", "DIGEST").Text()
}
