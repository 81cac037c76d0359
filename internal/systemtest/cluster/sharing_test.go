package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const loadCounter = `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function(k) return redis.call('incr', k[1]) end)"`

func TestSharedCommandsAnswerAsOnASingleServer(t *testing.T) {
	tell(t, 3, "", func(s story) {
		s.lead(a, "")
		x, y := s.client(a), s.client(b)
		x.expect("CONFIG RESETSTAT;ACL SETUSER ann bad;CONFIG SET timeout 5 maxmemory-policy none;CONFIG SET site_peers nonsense;CONFIG GET timeout",
			"OK; ERR Error in ACL SETUSER modifier 'bad'…; ERR CONFIG SET failed…; ERR CONFIG SET failed…; [timeout 0]")
		x.expect("INFO commandstats", "…cmdstat_acl|setuser:calls=1,…failed_calls=1…")

		// A transaction sees its own changes, and so does the cluster behind its reply.
		x.expect("MULTI;"+loadCounter+";FCALL f 1 k;ACL SETUSER ann on >pw +@all ~*;ACL USERS;EXEC", "OK; QUEUED; QUEUED; QUEUED; QUEUED; [lib 1 OK [ann default]]")
		y.expect("FCALL f 1 k;AUTH ann pw", "2; OK")
		x.expect("WATCH k;INCR k;MULTI;ACL SETUSER never;EXEC;ACL USERS", "OK; 3; OK; QUEUED; (nil); [ann default]")

		// Settings of the node and of the cluster are set together, or not at all.
		x.expect("CONFIG SET timeout 600 port 1;CONFIG GET timeout", "ERR CONFIG SET failed…; [timeout 0]")
		x.expect("CONFIG SET timeout 600 loglevel warning;CONFIG GET loglevel", "OK; [loglevel warning]")
		y.expect("CONFIG GET timeout loglevel", "[loglevel notice timeout 600]")

		// A client that takes away its own rights, or its user, still has its reply.
		y.expect("ACL SETUSER ann -config;CONFIG GET timeout;ACL DELUSER ann;PING", "OK; NOPERM…; 1; (closed)")
		x.expect("CLIENT REPLY SKIP\r\nACL SETUSER quiet\r\nACL USERS", "[default quiet]")
	})
}

func TestLoadOfAFileReachesAllNodes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("user ann on\n")
	tell(t, 3, "--aclfile "+file, func(s story) {
		write("user nonsense for sure\n")
		s.client(a).expect("ACL LOAD;ACL SETUSER other;ACL USERS", "ERR…no change…; OK; [ann default other]")
		write("user bob on\n")
		s.client(b).expect("ACL LOAD", "OK")
		s.client(c).awaits("ACL USERS", "[bob default]")
	})
}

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
