package tlsconfig_test

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tlsconfig"
)

func TestRenewedCertificateHasToDoTheJobsOfTheOldOne(t *testing.T) {
	ca := testkit.NewAuthority(t, "authority")
	load := func(own, outgoing testkit.Identity) *tlsconfig.Loaded {
		s := tlsconfig.Settings{Serve: true, Clients: "no", CAFile: ca.File,
			Own: tlsconfig.Pair{CertFile: own.CertFile, KeyFile: own.KeyFile}, Outgoing: tlsconfig.Pair{CertFile: outgoing.CertFile, KeyFile: outgoing.KeyFile}}
		l, err := s.Load()
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	signed := func(change func(*x509.Certificate)) *tlsconfig.Loaded {
		return load(ca.Sign("node", change), testkit.Identity{})
	}
	only := func(usage x509.ExtKeyUsage) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
	}
	good, serverOnly := signed(func(*x509.Certificate) {}), signed(only(x509.ExtKeyUsageServerAuth))
	expired := signed(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) })
	stranger := load(testkit.NewAuthority(t, "other").Sign("node"), testkit.Identity{})
	single, replica, node := tlsconfig.Duties{}, tlsconfig.Duties{Calls: true}, tlsconfig.Duties{Calls: true, Peers: true}
	f := func(old, renewed *tlsconfig.Loaded, d tlsconfig.Duties, want string) {
		t.Helper()
		if got := fmt.Sprint(renewed.Replaces(old, d, time.Now())); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	const taken = "<nil>"
	f(good, good, node, taken)
	f(good, serverOnly, single, taken)
	f(good, serverOnly, replica, "cannot call other servers: its extendedKeyUsage lacks clientAuth")
	f(good, serverOnly, node, "lacks clientAuth")
	f(good, load(ca.Sign("node", only(x509.ExtKeyUsageServerAuth)), ca.Sign("caller", only(x509.ExtKeyUsageClientAuth))), node, taken)
	f(serverOnly, serverOnly, node, taken)
	f(good, signed(only(x509.ExtKeyUsageClientAuth)), single, "cannot serve: its extendedKeyUsage lacks serverAuth")
	f(good, expired, single, "it has expired")
	f(expired, good, node, taken)
	f(good, signed(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }), single, "not valid yet")
	f(good, stranger, replica, taken)
	f(good, stranger, node, "does not vouch for it")
}
