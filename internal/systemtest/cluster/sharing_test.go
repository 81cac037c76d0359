package cluster

import (
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// The node has no majority when it is asked, and the others replace the password while it stands still.
func TestUnconfirmedChangeBringsNothingBack(t *testing.T) {
	for name, commands := range map[string]string{"alone": "ACL SETUSER ann ~more", "in a transaction": "MULTI;ACL SETUSER ann ~more;EXEC"} {
		t.Run(name, func(t *testing.T) {
			tell(t, 3, "", func(s story) {
				s.lead(c, "")
				x := s.client(c)
				x.expect("ACL SETUSER ann on >old +auth", "OK")
				s.signal(syscall.SIGSTOP, a, b)
				x.send(commands)
				s.client(c).awaits("CLUSTER INFO", "cluster_state:fail…")
				s.signal(syscall.SIGSTOP, c)
				s.signal(syscall.SIGCONT, a, b)
				testkit.Eventually(s, "a new password", func() bool { return s.client(a).ask("ACL SETUSER ann resetpass >new") == "OK" })
				s.signal(syscall.SIGCONT, c)
				s.Settle(s)
				s.client(c).awaits("ACL SETUSER last", "OK")
				user := s.client(c).ask("ACL GETUSER ann")
				for node := range 3 {
					s.client(node).awaits("ACL GETUSER ann", user)
					s.client(node).expect("AUTH ann old;AUTH ann new", "WRONGPASS…; OK")
				}
			})
		})
	}
}

func TestDoctorReportsCrossSlotErrorsOfStandaloneClients(t *testing.T) {
	tell(t, 1, "--replication-factor 1", func(s story) {
		doctor := func() string {
			out, _ := systemtest.Run(s, "doctor", "--host", s.Host(a), "--port", "7411")
			return strings.Join(strings.Fields(out), " ")
		}
		const failing = `MGET a b;MULTI;SET a 1;SET b 1;EXEC;EVAL "return redis.pcall('get', 'b')" 1 a`
		s.client(a).expect("ASKING;"+failing, "OK; CROSSSLOT…")
		if out := doctor(); strings.Contains(out, "CROSSSLOT") {
			t.Errorf("a cluster client is reported: %s", out)
		}
		s.client(a).expect(failing, "CROSSSLOT…")
		systemtest.Contains(s, doctor(), "3 CROSSSLOT errors", "cluster_allow_cross_slot")
	})
}
