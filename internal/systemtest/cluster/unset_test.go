package cluster

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestUnsetHandsASettingBackToTheFiles(t *testing.T) {
	tell(t, 3, "--slowlog-max-len 11", func(s story) {
		const get = "CONFIG GET slowlog-max-len"
		s.Kill(s, b)
		s.Start(s, b, "--slowlog-max-len", "22")
		s.client(a).awaits("CONFIG SET slowlog-max-len 99 timeout 1000", "OK")
		s.client(c).awaits(get, "[slowlog-max-len 99]")
		s.Kill(s, c) // it has stored the cluster's value

		s.client(b).awaits(get, "[slowlog-max-len 99]")
		s.client(b).awaits("CONFIG UNSET slowlog-max-len", "OK")
		s.client(b).expect(get, "[slowlog-max-len 22]")
		s.client(a).awaits(get+";CONFIG GET timeout", "[slowlog-max-len 11]; [timeout 1000]")
		s.Start(s, c, "--slowlog-max-len", "33")
		s.client(c).awaits(get, "[slowlog-max-len 33]")

		// No node brings the value back with its next change, and the setting can be shared again.
		for _, node := range []int{a, b, c} {
			s.client(node).awaits("ACL SETUSER "+testkit.NodeName(node), "OK")
		}
		s.client(a).expect(get, "[slowlog-max-len 11]")
		s.client(c).expect("CONFIG SET slowlog-max-len 99", "OK")
		s.client(a).awaits(get, "[slowlog-max-len 99]")
	})
}

func TestUnsetPasswordNeverOpensTheCluster(t *testing.T) {
	tell(t, 2, "--replication-factor 2 --auth-password filed --cluster-password nodes", func(s story) {
		admins := []client{s.client(a), s.client(b)}
		expectPassword := func(password, former string) {
			t.Helper()
			for _, admin := range admins {
				admin.awaits("AUTH "+former+";AUTH "+password+";CONFIG GET requirepass", "WRONGPASS…; OK; [requirepass "+password+"]")
			}
		}
		admins[a].expect("CONFIG SET requirepass set", "OK")
		expectPassword("set", "filed")
		admins[b].expect("CONFIG UNSET requirepass", "OK")
		expectPassword("filed", "set")

		// The files govern the default user again.
		admins[a].expect("ACL SETUSER other", "OK")
		s.Kill(s, b)
		s.Start(s, b, "--auth-password", "edited")
		awaitAtB := func(commands, want string) { // a restarted node may close a connection whose user changes
			t.Helper()
			testkit.Eventually(t, commands+" to answer "+want, func() bool {
				return matches(client{s, testkit.ConnectTo(s, "tcp", s.Nodes[b].Addr)}.ask(commands), want)
			})
		}
		awaitAtB("AUTH filed;AUTH edited;ACL USERS", "WRONGPASS…; OK; [default other]")

		// Other rules of the default user stay shared.
		admins[a].awaits("ACL SETUSER default -keys", "OK")
		admins[a].expect("CONFIG SET requirepass set;CONFIG UNSET requirepass", "OK; OK")
		awaitAtB("AUTH filed;KEYS *", "OK; NOPERM…")
	})
}
