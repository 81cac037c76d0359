package doctor

import (
	"net"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestPeerPortsThatBypassUsers(t *testing.T) {
	const users = "users=user ann on >pw ~* +@all"
	expect(t, examine(t, before(t, nil, users, "enable_clustering=yes")), "access", Warning, "cluster_port has no password, although clients need one", "cluster_password")
	expect(t, examine(t, before(t, nil, users, "site_id=1")), "access", Warning, "site_port has no password, although clients need one", "site_password")
	expect(t, examine(t, before(t, nil, users, "site_id=1", "site_password=x")), "access", OK)
	expect(t, examine(t, before(t, nil, users, "enable_clustering=yes", "auth_password=x")), "access", OK)
	expect(t, examine(t, before(t, nil, "enable_clustering=yes")), "access", OK)

	// Only the auth_password of the start guards the port.
	host, port, _ := net.SplitHostPort(unused())
	s, c := start(t, "--host", "127.0.0.1 "+host, "--site-id", "1", "--site-port", port)
	o := against(t, s, nil)
	expect(t, examine(t, o), "access", OK)
	do(t, c, "CONFIG SET requirepass later")
	o.Login.Password = "later"
	expect(t, examine(t, o), "access", Warning, "site_port has no password, although clients need one")
	testkit.Eventually(t, "the warning in the log", func() bool { return strings.Contains(s.Log(), "site_port has no password, although clients need one") })
}
