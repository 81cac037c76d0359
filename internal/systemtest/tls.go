package systemtest

import (
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

// TLSFiles are what a server and its clients speak TLS with.
type TLSFiles struct {
	authority      *testkit.Authority
	server, client testkit.Identity
}

// NewTLSFiles makes a CA, and the certificates of a server and a client.
func NewTLSFiles(t testing.TB) *TLSFiles {
	a := testkit.NewAuthority(t, "authority")
	return &TLSFiles{a, a.Sign("server"), a.Sign("client")}
}

// ServerFlags are those of both kinds of servers, with a port for TLS.
func (f *TLSFiles) ServerFlags(t testing.TB) (flags []string, port string) {
	port = strconv.Itoa(testkit.FreePort(t))
	return []string{"--tls-port", port, "--tls-cert-file", f.server.CertFile, "--tls-key-file", f.server.KeyFile,
		"--tls-ca-cert-file", f.authority.File, "--tls-replication", "yes"}, port
}

// ClientFlags are those of redis-cli, and of our tools.
func (f *TLSFiles) ClientFlags() []string {
	return []string{"--tls", "--cacert", f.authority.File, "--cert", f.client.CertFile, "--key", f.client.KeyFile}
}
