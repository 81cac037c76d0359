package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/openfiles"
)

// Listen opens a port for other nodes or sites. There is neither a listener nor an error if that fails for a host
// that is Optional.
func (h ListenHost) Listen(port int) (net.Listener, error) {
	network := "tcp4"
	if strings.Contains(h.Host, ":") {
		network = "tcp6"
	}
	ln, err := net.Listen(network, net.JoinHostPort(strings.TrimSuffix(h.Host, "*"), strconv.Itoa(port)))
	if err != nil && h.Optional {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return openfiles.Listener{Listener: ln}, nil
}

// SourceAddress is bind_source_addr as net.Dialer takes it: nil leaves the choice to the system.
func (p *Params) SourceAddress() net.Addr {
	if ip := net.ParseIP(p.String("bind-source-addr")); ip != nil {
		return &net.TCPAddr{IP: ip}
	}
	return nil
}

// KeepsClientsOut says that users or TLS do, which such a port must be no way around.
func (c *Config) KeepsClientsOut(p *Params) bool {
	_, secure := c.Ports()
	return p.String("users") != "" || p.String("aclfile") != "" || secure != nil
}

// RefusesRemoteClients reports whether protected mode acts on a server without a password.
func (c *Config) RefusesRemoteClients(p *Params) bool {
	return p.Bool("protected-mode") && slices.ContainsFunc(c.ListenHosts(), func(h ListenHost) bool { return !h.Local() })
}

// OpenPortRemedy ends the error for a port that would be such a way.
const OpenPortRemedy = `. A server without users that is to be open to its network needs protected_mode set to "no" instead`

// A PeerPort is the port for other nodes or that for other sites, by the names of its settings.
type PeerPort struct{ port, password, tls string }

// The two ports.
var (
	NodePort = PeerPort{"cluster_port", "cluster_password", "tls_cluster"}
	SitePort = PeerPort{"site_port", "site_password", "site_tls"}
)

// TakesAnybody reports whether a server with the configuration opens the port, and asks for neither a password nor a
// certificate there.
func (p PeerPort) TakesAnybody(c *Config) bool {
	opened := c.EnableClustering
	noPassword, noTLS := c.Securing()
	if p == SitePort {
		opened, noPassword, noTLS = c.Text("site_id") != "0", false, false
	}
	return opened && (noPassword || c.AuthPassword == "" && c.Text(p.password) == "") && (noTLS || c.Text(p.tls) != "yes")
}

// PinPeerPasswords is called when auth_password changes. The passwords of both ports default to that of the start, so after
// CONFIG REWRITE the next start would have other passwords than the server's peers. The settings therefore get their present meaning.
// For nodes the old password only becomes the previous one, which then admits no newcomer.
func (c *Config) PinPeerPasswords(p *Params) {
	if c.Text("site_id") != "0" && p.String(SitePort.password) == "" {
		p.Note(SitePort.password, c.AuthPassword)
	}
	switch _, noTLS := c.Securing(); {
	case !c.EnableClustering || p.String(NodePort.password) != "":
	case c.AuthPassword != "":
		p.Note("cluster_password_previous", cmp.Or(p.String("cluster_password_previous"), c.AuthPassword))
	case noTLS:
		p.Note("cluster_securing", "both")
	default:
		p.Note("cluster_securing", "password")
	}
}

// Securing reports what cluster_securing lets other nodes do without.
func (c *Config) Securing() (password, tls bool) {
	word := c.Text("cluster_securing")
	return word == "password" || word == "both", word == "tls" || word == "both"
}

// Warning is what is said of a port that TakesAnybody on a server with users.
func (p PeerPort) Warning() string {
	return p.port + " has no password, although clients need one: it trusts every peer that has come before"
}

// Remedy goes with the Warning.
func (p PeerPort) Remedy() string { return "set " + p.password + " or " + p.tls }
