package clustertest_test

import (
	"os"
	"path/filepath"
	"testing"
)

const loadCounter = `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function(k) return redis.call('incr', k[1]) end)"`

func TestSharedCommandsAnswerAsOnASingleServer(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "")
		x, y := s.client(a), s.client(b)
		x.Expect("CONFIG RESETSTAT;ACL SETUSER ann bad;CONFIG SET timeout 5 maxmemory-policy none;CONFIG SET site_peers nonsense;CONFIG GET timeout",
			"OK; ERR Error in ACL SETUSER modifier 'bad'…; ERR CONFIG SET failed…; ERR CONFIG SET failed…; [timeout 0]")
		x.Expect("INFO commandstats", "…cmdstat_acl|setuser:calls=1,…failed_calls=1…")

		// A transaction sees its own changes, and so does the cluster behind its reply.
		x.Expect("MULTI;"+loadCounter+";FCALL f 1 k;ACL SETUSER ann on >pw +@all ~*;ACL USERS;EXEC", "OK; QUEUED; QUEUED; QUEUED; QUEUED; [lib 1 OK [ann default]]")
		y.Expect("FCALL f 1 k;AUTH ann pw", "2; OK")
		x.Expect("WATCH k;INCR k;MULTI;ACL SETUSER never;EXEC;ACL USERS", "OK; 3; OK; QUEUED; (nil); [ann default]")

		// Settings of the node and of the cluster are set together, or not at all.
		x.Expect("CONFIG SET timeout 600 port 1;CONFIG GET timeout", "ERR CONFIG SET failed…; [timeout 0]")
		x.Expect("CONFIG SET timeout 600 loglevel warning;CONFIG GET loglevel", "OK; [loglevel warning]")
		y.Expect("CONFIG GET timeout loglevel", "[loglevel notice timeout 600]")

		// A client that takes away its own rights, or its user, still has its reply.
		y.Expect("ACL SETUSER ann -config;CONFIG GET timeout;ACL DELUSER ann;PING", "OK; NOPERM…; 1; (closed)")
		x.Expect("CLIENT REPLY SKIP\r\nACL SETUSER quiet\r\nACL USERS", "[default quiet]")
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
	tell(t, "--aclfile "+file, func(s story) {
		write("user nonsense for sure\n")
		s.client(a).Expect("ACL LOAD;ACL SETUSER other;ACL USERS", "ERR…no change…; OK; [ann default other]")
		write("user bob on\n")
		s.client(b).Expect("ACL LOAD", "OK")
		s.client(c).Awaits("ACL USERS", "[bob default]")
	})
}
