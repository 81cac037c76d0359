package config

import (
	"net"
	"strconv"
	"strings"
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
	}
	return ln, err
}

// SourceAddress is bind_source_addr as net.Dialer takes it: nil leaves the choice to the system.
func (p *Params) SourceAddress() net.Addr {
	if ip := net.ParseIP(p.String("bind-source-addr")); ip != nil {
		return &net.TCPAddr{IP: ip}
	}
	return nil
}

// KeepsClientsOut says that something else than auth_password does, which such a port must be no way around.
func (c *Config) KeepsClientsOut(p *Params) bool {
	_, secure := c.Ports()
	return p.String("users") != "" || p.String("aclfile") != "" || p.Bool("protected-mode") || secure != nil
}
