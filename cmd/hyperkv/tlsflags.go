package main

import (
	"crypto/tls"
	"net"

	"github.com/spf13/pflag"

	"hyperkv/internal/tlsconfig"
)

// tlsFlags say how TLS is spoken with a server. They are those of redis-cli, but that any of them
// asks for TLS.
type tlsFlags struct {
	on     bool
	client tlsconfig.Client
	flags  *pflag.FlagSet
}

func (f *tlsFlags) add(flags *pflag.FlagSet) {
	f.flags = flags
	flags.BoolVar(&f.on, "tls", false, "Connect with TLS. Any of the other TLS flags implies this one.")
	flags.StringVar(&f.client.CAFile, "cacert", "", "CA certificates to verify the server with (PEM). Default: the system's CAs.")
	flags.StringVar(&f.client.CADir, "cacertdir", "", "Directory of CA certificates.")
	flags.StringVar(&f.client.Own.CertFile, "cert", "", "Client certificate (PEM).")
	flags.StringVar(&f.client.Own.KeyFile, "key", "", "Private key of the client certificate (PEM).")
	flags.StringVar(&f.client.SNI, "sni", "", "Server name for SNI and certificate verification. Default: the host.")
	flags.BoolVar(&f.client.Insecure, "insecure", false, "Do not verify the server's certificate.")
}

// given says whether any of the flags is.
func (f *tlsFlags) given() bool {
	for _, name := range []string{"cacert", "cacertdir", "cert", "key", "sni", "insecure"} {
		if f.flags.Changed(name) {
			return true
		}
	}
	return f.on
}

// config is for the server at an address; nil if TLS is not to be spoken.
func (f *tlsFlags) config(address string) (*tls.Config, error) {
	if !f.given() {
		return nil, nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = "" // a Unix socket
	}
	return f.client.Config(host)
}
