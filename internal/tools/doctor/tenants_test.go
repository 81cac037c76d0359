package doctor

import (
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestTenantsBesideAnOpenDefaultUser(t *testing.T) {
	const shop, warning = "shop on >pw ~* +@all db=1", "the user default needs no password"
	expect(t, examine(t, before(t, nil, "users=user "+shop, "enable_clustering=yes", "cluster_password=x")), "access", Warning, warning, "auth_password")
	expect(t, examine(t, before(t, nil, "users=user "+shop, "auth_password=x")), "access", OK)
	expect(t, examine(t, before(t, nil, "users=user "+shop+"\nuser default on nopass -@all +ping")), "access", OK)

	s, c := start(t)
	o := against(t, s, nil)
	do(t, c, "ACL SETUSER "+shop)
	expect(t, examine(t, o), "access", Warning, warning)
	do(t, c, "ACL SETUSER shop alldbs")
	expect(t, examine(t, o), "access", OK)
	do(t, c, "CONFIG SET requirepass later")
	do(t, c, "ACL SETUSER shop maxops=5")
	o.Login.Password = "later"
	expect(t, examine(t, o), "access", OK)
	do(t, c, "ACL SETUSER default nopass")
	testkit.Eventually(t, "a warning in the log each time", func() bool { return strings.Count(s.Log(), warning) == 2 })
}
