package comparison

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// certificate is what a server shows who speaks TLS, and no other protocol, on its port.
type certificate struct {
	certFile, keyFile string
	client            *tls.Config // trusts it
}

// newCertificate makes one for this machine, for a day.
func newCertificate(dir string) (*certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	self := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	signed, err := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	c := &certificate{filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool()}}
	shown := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	c.client.RootCAs.AppendCertsFromPEM(shown)
	return c, errors.Join(os.WriteFile(c.certFile, shown, 0o600),
		os.WriteFile(c.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600))
}

// tlsPort is the option that a server without TLS complains about.
const tlsPort = "--tls-port"

// arguments are those of a server that has this certificate.
func (c *certificate) arguments(brand Brand, port string) []string {
	cert, key := "--tls-cert-file", "--tls-key-file"
	if brand == HyperKV {
		cert, key = "--tls-cert", "--tls-key"
	}
	return []string{"--port", "0", tlsPort, port, cert, c.certFile, key, c.keyFile, "--tls-auth-clients", "no"}
}

// encryptedCase is what TLS is measured with.
var encryptedCase = commandCase{name: "GET over TLS, pipeline 16", pipeline: 16, either: either{cpuMax: 1}}

// compareTLS lets the servers that can do so take turns over TLS, and weighs its connections.
func compareTLS(ctx context.Context, plan Plan, r *Comparison) error {
	dir, err := plan.Subject.newDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	certificate, err := newCertificate(dir)
	if err != nil {
		return err
	}
	var servers []Server // those that have TLS
	for _, s := range plan.servers() {
		s.certificate = certificate
		p, err := start(ctx, s)
		if errors.Is(err, errEnded) && strings.Contains(err.Error(), strings.TrimPrefix(tlsPort, "--")) {
			r.Notes = append(r.Notes, s.Name+" was built without TLS, so it is not in the comparison over TLS.")
			continue
		}
		if err != nil {
			return err
		}
		p.stop()
		servers = append(servers, s)
	}
	if len(servers) == 0 {
		return nil
	}
	timed := servers
	for _, s := range plan.withIOThreads().Peers[len(plan.Peers):] {
		if slices.ContainsFunc(servers, func(able Server) bool { return able.Path == s.Path }) {
			s.certificate = certificate
			timed = append(timed, s)
		}
	}
	r.TLS, err = takeTurns(ctx, plan, timed, []SpeedCase{{Name: encryptedCase.name, Op: "get", Pipeline: encryptedCase.pipeline}})
	if err != nil {
		return fmt.Errorf("with TLS: %w", err)
	}
	return compareConnections(ctx, plan, r, servers, encryptedConnections)
}
