package server

import (
	"net"
	"strings"

	"hyperkv/cmd/hyperkv/console"
	"hyperkv/netio"
)

// consoleHost is the server as its console sees it.
type consoleHost struct{ *Server }

// Connect implements console.Server.
func (h consoleHost) Connect(v console.Visitor) (net.Conn, error) {
	return h.net.Connect(netio.Relay{RemoteAddr: v.RemoteAddr, LocalAddr: v.LocalAddr, Near: v.Near})
}

// Verify implements console.Server.
func (h consoleHost) Verify(name, password string) (accepted, needsPassword bool) {
	account := h.engine.Accounts.Find(name)
	if account == nil {
		return false, true
	}
	u := account.User()
	return u.Accepts([]byte(password)), !u.NoPassword()
}

// Access implements console.Server.
func (h consoleHost) Access() console.Access {
	access := console.Access{Free: h.engine.Accounts.Free()}
	if err := h.engine.UsersUnknown(); err != nil {
		access.Closed = strings.TrimPrefix(err.Error(), "CLUSTERDOWN ")
	}
	for _, l := range h.net.Listeners() {
		switch tcp, isTCP := l.Addr.(*net.TCPAddr); {
		case l.TLS && h.engine.Params.String("tls-auth-clients") == "yes":
			access.Certificates = true
		case isTCP && (tcp.IP.IsLoopback() || tcp.IP.IsUnspecified()):
			access.Loopback = true
		}
	}
	return access
}
