package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A Pair is a certificate and its private key, in PEM files. The key may be encrypted.
type Pair struct{ CertFile, KeyFile, Password string }

// Settings are what a server is told. The names in errors are those of Redis' parameters.
type Settings struct {
	Serve    bool // clients are served: they see a certificate, and may have to show one
	Own      Pair // shown to clients, and to other servers if there is no Outgoing
	Outgoing Pair

	CAFile, CADir string // who signs the certificates of the others

	Clients   string // whether they show a certificate: yes, no or optional
	Protocols string // such as "TLSv1.2 TLSv1.3"; empty for these two
	Ciphers   string // up to TLS 1.2, as OpenSSL writes them; empty for those that are safe

	Resume    bool // clients that come back need not show everything again
	ResumeFor time.Duration
}

// Names are those of all settings in the configuration.
var Names = []string{
	"tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-client-cert-file", "tls-client-key-file", "tls-client-key-file-pass",
	"tls-ca-cert-file", "tls-ca-cert-dir", "tls-auth-clients", "tls-protocols", "tls-ciphers", "tls-session-caching", "tls-session-cache-timeout",
}

// Named makes Settings of the values behind the Names.
func Named(value func(name string) string, serve bool) Settings {
	s := Settings{
		Serve:    serve,
		Own:      Pair{value("tls-cert-file"), value("tls-key-file"), value("tls-key-file-pass")},
		Outgoing: Pair{value("tls-client-cert-file"), value("tls-client-key-file"), value("tls-client-key-file-pass")},
		CAFile:   value("tls-ca-cert-file"), CADir: value("tls-ca-cert-dir"),
		Clients: value("tls-auth-clients"), Protocols: value("tls-protocols"), Ciphers: value("tls-ciphers"),
		Resume: value("tls-session-caching") == "yes",
	}
	if seconds, err := time.ParseDuration(value("tls-session-cache-timeout") + "s"); err == nil {
		s.ResumeFor = seconds
	}
	return s
}

// Loaded is what Settings came to. Immutable.
type Loaded struct {
	Server *tls.Config // for clients; nil if none are served
	Web    *tls.Config // for browsers and scrapers, which show no certificate; nil as well
	Client *tls.Config // for other servers, which show a certificate for whatever name
	// Certificates of the server, of the server as a client, and the first of those that sign
	// the others'; nil if there is none.
	Own, Outgoing, CA *x509.Certificate

	authorities *x509.CertPool // nil for none
}

// Load reads the files and tries whether they fit together.
func (s *Settings) Load() (*Loaded, error) {
	var own tls.Certificate
	var err error
	if s.Serve || s.Own.CertFile != "" {
		if own, err = s.Own.load("tls-cert-file", "tls-key-file"); err != nil {
			return nil, err
		}
	}
	outgoing := own
	if s.Outgoing.CertFile != "" {
		if outgoing, err = s.Outgoing.load("tls-client-cert-file", "tls-client-key-file"); err != nil {
			return nil, err
		}
	}
	authorities, first, err := readAuthorities(s.CAFile, s.CADir)
	if err != nil {
		return nil, err
	}
	l := &Loaded{Client: trust(authorities, ""), Own: own.Leaf, Outgoing: outgoing.Leaf, CA: first, authorities: authorities}
	if outgoing.Leaf != nil {
		l.Client.Certificates = []tls.Certificate{outgoing}
	}
	if l.Client.MinVersion, l.Client.MaxVersion, err = versions(s.Protocols); err != nil {
		return nil, err
	}
	if l.Client.CipherSuites, err = cipherSuites(s.Ciphers); err != nil {
		return nil, err
	}
	if s.Serve {
		if l.Server, err = s.server(own, authorities); err != nil {
			return nil, err
		}
		l.Server.MinVersion, l.Server.MaxVersion, l.Server.CipherSuites = l.Client.MinVersion, l.Client.MaxVersion, l.Client.CipherSuites
		l.Web = &tls.Config{
			Certificates: l.Server.Certificates, SessionTicketsDisabled: true, NextProtos: []string{"http/1.1"},
			MinVersion: l.Client.MinVersion, MaxVersion: l.Client.MaxVersion, CipherSuites: l.Client.CipherSuites,
		}
	}
	return l, nil
}

// server is what clients are served with, but for versions and ciphers.
func (s *Settings) server(own tls.Certificate, authorities *x509.CertPool) (server *tls.Config, err error) {
	server = &tls.Config{
		Certificates: []tls.Certificate{own},
		ClientCAs:    authorities,
		// Replies are not web pages, of which a part is worth showing.
		DynamicRecordSizingDisabled: true,
	}
	if server.ClientAuth, err = clientAuth(s.Clients); err != nil {
		return nil, err
	}
	if server.ClientAuth != tls.NoClientCert && authorities == nil {
		return nil, fmt.Errorf("with tls-auth-clients %s clients show a certificate, and somebody has to have signed it: "+
			"set tls-ca-cert-file or tls-ca-cert-dir, or tls-auth-clients no", s.Clients)
	}
	server.SessionTicketsDisabled = !s.Resume
	if s.ResumeFor > 0 {
		limitTickets(server, s.ResumeFor)
	}
	return server, nil
}

func clientAuth(word string) (tls.ClientAuthType, error) {
	switch word {
	case "yes":
		return tls.RequireAndVerifyClientCert, nil
	case "optional":
		return tls.VerifyClientCertIfGiven, nil
	case "no":
		return tls.NoClientCert, nil
	}
	return 0, fmt.Errorf("tls-auth-clients is yes, no or optional, not %q", word)
}

// protocolNames are Redis', in ascending order of the versions.
var protocolNames = []string{"tlsv1", "tlsv1.1", "tlsv1.2", "tlsv1.3"}

// CheckProtocols says what is wrong with a list of protocols.
func CheckProtocols(list string) error {
	_, _, err := versions(list)
	return err
}

func versions(list string) (lowest, highest uint16, err error) {
	words := strings.Fields(strings.ToLower(list))
	if len(words) == 0 {
		return tls.VersionTLS12, tls.VersionTLS13, nil
	}
	var named [4]bool
	for _, word := range words {
		known := false
		for i, name := range protocolNames {
			if word == name {
				named[i], known = true, true
			}
		}
		if !known {
			return 0, 0, errors.New("tls-protocols are words out of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3")
		}
	}
	for i, wanted := range named {
		version := uint16(tls.VersionTLS10 + i)
		switch {
		case !wanted:
		case lowest == 0:
			lowest, highest = version, version
		case version == highest+1:
			highest = version
		default:
			return 0, 0, errors.New("tls-protocols leaves out a version between two others, which is not available here")
		}
	}
	return lowest, highest, nil
}
