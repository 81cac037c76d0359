package durability

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestLibrariesKeepTheirOwners(t *testing.T) {
	login := func(s *testkit.Server, user string) *testkit.Conn {
		c := testkit.Connect(t, s)
		systemtest.DoLines(t, c, "ACL SETUSER "+user+" on nopass db=0 ~* +@all -@admin", "AUTH "+user+" x")
		return c
	}
	load := func(c *testkit.Conn, name string) {
		testkit.Must(t, c, "FUNCTION", "LOAD", "REPLACE", "#!lua name="+name+"\nredis.register_function('"+name+"', function() end)")
	}
	check := func(where string, s *testkit.Server) {
		for user, want := range map[string]string{"shop": "both cart", "bank%é": "both loans", "other": ""} {
			var names []string
			for _, library := range testkit.Must(t, login(s, user), "FUNCTION", "LIST").Elems {
				names = append(names, library.Elems[1].Text())
			}
			if strings.Join(names, " ") != want {
				t.Errorf("%s, %s has %q", where, user, names)
			}
		}
	}
	for _, backend := range []string{"memory", "lmdb"} {
		s := systemtest.StartDurable(t, t.TempDir(), "always", 2, "--storage-backend", backend)
		replica := testkit.StartBinary(t)
		shop, bank, other := login(s, "shop"), login(s, "bank%é"), login(s, "other")
		load(bank, "loans")
		systemtest.Follow(t, testkit.Connect(t, replica), s.Addr)
		for _, c := range []*testkit.Conn{shop, bank, other, shop} {
			load(c, "both")
		}
		load(other, "gone")
		systemtest.DoLines(t, other, "FUNCTION FLUSH", "FUNCTION FLUSH")
		load(shop, "cart")
		load(other, "both")
		load(other, "orphan")
		operator := testkit.Connect(t, s)
		systemtest.DoLines(t, operator, "MULTI", "ACL DELUSER other", "EXEC")
		check("after DELUSER", s)
		replicaOperator, replicaOther := testkit.Connect(t, replica), login(replica, "other")
		testkit.Eventually(t, "the replica's owners", func() bool {
			return strings.Contains(testkit.Ask(t, replicaOperator, "FUNCTION", "LIST"), "orphan") &&
				!strings.Contains(testkit.Ask(t, replicaOther, "FUNCTION", "LIST"), "library_name")
		})
		check("on a replica", replica)
		replica.Kill()
		s.Kill()
		s = s.Restart(t)
		check("after a kill", s)
		testkit.Must(t, testkit.Connect(t, s), "SAVE")
		s.Stop()
		check("after a snapshot", s.Restart(t))
	}
}
