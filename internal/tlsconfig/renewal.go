package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Duties say what a server needs its certificates for, beyond showing one to its clients.
type Duties struct {
	// Calls reports whether the server shows a certificate to other servers, as a replica does.
	Calls bool
	// Peers reports whether those are nodes or sites, which call the server too and trust the same CAs as the server.
	Peers bool
}

// ErrNotYetValid is in the error about a certificate that will do later.
var ErrNotYetValid = errors.New("it is not valid yet")

// Replaces returns an error if the certificates cannot do a job that those in force can.
func (l *Loaded) Replaces(old *Loaded, d Duties, now time.Time) error {
	before, after := old.flaws(d, now), l.flaws(d, now)
	for job, flaw := range after {
		if flaw != nil && before[job] == nil {
			return flaw
		}
	}
	return nil
}

// CheckPeers returns why other nodes or sites will refuse the certificates, if they trust the same CAs.
func (l *Loaded) CheckPeers(now time.Time) error {
	flaws := l.flaws(Duties{Calls: true, Peers: true}, now)
	return errors.Join(flaws[:]...)
}

// flaws are why the certificates are of no use for serving, and for calling.
func (l *Loaded) flaws(d Duties, now time.Time) (flaws [2]error) {
	roots := l.authorities
	if !d.Peers {
		roots = nil
	}
	if l.Server != nil {
		if err := checkChain(l.Server.Certificates[0], x509.ExtKeyUsageServerAuth, "serverAuth", roots, now); err != nil {
			flaws[0] = fmt.Errorf("the certificate %q cannot serve: %w", l.Own.Subject.String(), err)
		}
	}
	if d.Calls && l.Outgoing != nil {
		if err := checkChain(l.Client.Certificates[0], x509.ExtKeyUsageClientAuth, "clientAuth", roots, now); err != nil {
			flaws[1] = fmt.Errorf("the certificate %q cannot call other servers: %w", l.Outgoing.Subject.String(), err)
		}
	}
	return flaws
}

// checkChain leaves the signatures alone without roots.
func checkChain(c tls.Certificate, usage x509.ExtKeyUsage, usageName string, roots *x509.CertPool, now time.Time) error {
	switch leaf := c.Leaf; {
	case now.Before(leaf.NotBefore):
		return ErrNotYetValid
	case now.After(leaf.NotAfter):
		return errors.New("it has expired")
	case len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, usage) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny):
		return fmt.Errorf("its extendedKeyUsage lacks %s", usageName)
	case roots == nil:
		return nil
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, der := range c.Certificate[1:] {
		if between, err := x509.ParseCertificate(der); err == nil { // readChain has parsed it
			options.Intermediates.AddCert(between)
		}
	}
	if _, err := c.Leaf.Verify(options); err != nil {
		return fmt.Errorf("tls-ca-cert-file does not vouch for it: %w", err)
	}
	return nil
}
