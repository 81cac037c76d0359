package console

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

var (
	errCertificates = refusal{http.StatusForbidden, "This server requires client certificates, which the console does not support. Use \"hyperkv top\" or \"hyperkv cli\"."}
	errNoPassword   = refusal{http.StatusForbidden, "This user has no password. A remote login needs one: " +
		"set auth_password, or give the user a password with ACL SETUSER."}
	errProtected = refusal{http.StatusForbidden, "The server is in protected mode: while the default user has no password, it accepts local connections only. " +
		"Set auth_password."}
	errWrongPassword = refusal{http.StatusUnauthorized, "The user name or password is wrong, or the user is disabled."}
	errNoSession     = refusal{http.StatusUnauthorized, "The session has ended. Log in again."}
	errStopping      = refusal{http.StatusServiceUnavailable, "The server is stopping."}
	errForeign       = refusal{http.StatusForbidden, "The request does not come from the console's own page. Behind a proxy, name its host in console_hosts."}
)

// An identity is who has logged in, and from where.
type identity struct {
	Visitor
	user, password string
}

// near says that the visitor could as well connect to the data port.
func (i *identity) near(a Access) bool { return i.Near && a.Loopback }

// admit says why somebody may not have a session now.
func (c *Console) admit(i *identity) error {
	access := c.server.Access()
	switch accepted, needsPassword := c.server.Verify(i.user, i.password); {
	case access.Certificates && !i.near(access):
		return errCertificates
	case !accepted:
		return errWrongPassword
	case (!needsPassword || i.password == "") && !i.near(access):
		return errNoPassword
	}
	return nil
}

// checkSender refuses what a foreign page has made a browser send: to this host, or to a name of its own that it
// has pointed here.
func (c *Console) checkSender(r *http.Request) error {
	host := hostName(r.Host)
	if _, err := netip.ParseAddr(host); err != nil && host != "localhost" && !slices.Contains(c.hosts, host) {
		return refusal{http.StatusForbidden, "The host name " + host + " is not allowed. Add it to console_hosts, or use an IP address."}
	}
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		return errForeign
	}
	// A proxy may have put its own idea into Host. Browsers that can say so still have to call it the same origin.
	proxied := slices.Contains(c.hosts, hostName(origin.Host))
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" || !proxied && !strings.EqualFold(origin.Host, r.Host) {
		return errForeign
	}
	return nil
}

// hostName is a host without its port, as it is compared.
func hostName(host string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: host}).Hostname()), ".")
}

func port(address string) string { return (&url.URL{Host: address}).Port() }

func isLoopback(address string) bool {
	host := hostName(address)
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

func localAddr(r *http.Request) string {
	if a, known := r.Context().Value(http.LocalAddrContextKey).(net.Addr); known {
		return a.String()
	}
	return ""
}

// seemsNear says that a request looks like one of a browser on this machine. So may one that a proxy on this
// machine hands on: the proof port tells them apart.
func seemsNear(r *http.Request) bool {
	return isLoopback(r.RemoteAddr) && isLoopback(r.Host) && port(r.Host) == port(localAddr(r))
}
