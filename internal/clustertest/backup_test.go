package clustertest_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/remote"
	"hyperkv/internal/topology"
)

func TestBackupHoldsTheUsers(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"replication_factor": "1", "users": "user former on >secret +@all"}
	old := clustertest.Start(t, 1, settings)
	lastReply(t, old.Dial(a), "SELECT 1;SET k v;ACL SETUSER shop on >secret +@all ~* db=1;ACL DELUSER former;ACL SETUSER default -keys")
	if err := (&datatools.Source{Dir: old.Dir("a")}).Backup(t.Context(), io.Discard, old.Dir("backup")); err != nil {
		t.Fatal(err)
	}
	for password, ofStrangers := range map[string]string{"": "NOPERM", "its own": "NOAUTH"} {
		settings["auth_password"] = password
		restored := clustertest.New(t, 1, settings)
		if err := datatools.Restore(t.Context(), io.Discard, nil, old.Dir("backup"), restored.Dir("a"), false); err != nil {
			t.Fatal(err)
		}
		restored.Restart(a)
		testkit.Eventually(t, "the bootstrap", func() bool { return strings.Contains(restored.ServerLog(a), "the cluster has the data") })
		for commands, want := range map[string]string{
			"AUTH shop secret;SELECT 1;GET k": `"v"`, "AUTH shop secret;SELECT 2": "NOPERM", "AUTH former secret": "WRONGPASS", "KEYS *": ofStrangers,
		} {
			if got := lastReply(t, restored.Dial(a), commands); !strings.Contains(got, want) {
				t.Errorf("with the password %q, %s: %s", password, commands, got)
			}
		}
	}
}

// The first client connects while the cluster waits for the backup's data.
func TestRestoredClusterLetsNobodyInBeforeItsUsers(t *testing.T) {
	t.Parallel()
	old := clustertest.Start(t, 1, map[string]string{"replication_factor": "1"})
	lastReply(t, old.Dial(a), "DEBUG POPULATE 20000;SET k v;ACL SETUSER app on >secret +@all ~*;ACL SETUSER default off")
	if err := (&datatools.Source{Dir: old.Dir("a"), Who: remote.Login{User: "app", Password: "secret"}}).Backup(t.Context(), io.Discard, old.Dir("backup")); err != nil {
		t.Fatal(err)
	}
	restored := clustertest.New(t, nodes, nil)
	var advice strings.Builder
	if err := datatools.Restore(t.Context(), &advice, nil, old.Dir("backup"), restored.Dir("b"), false); err != nil || !strings.Contains(advice.String(), "users of a cluster") {
		t.Fatal(err, advice.String())
	}
	restored.Restart(a)
	early := restored.Dial(a)
	restored.Restart(b)
	restored.Restart(c)
	testkit.Eventually(t, "the users", func() bool {
		got := testkit.Ask(t, early, "GET", "k")
		if !strings.Contains(got, "CLUSTERDOWN") && !strings.Contains(got, "NOAUTH") {
			t.Fatalf("a client without a password gets %s", got)
		}
		return strings.Contains(got, "NOAUTH")
	})
	testkit.AwaitReply(t, early, "OK", "AUTH", "app", "secret")
	testkit.AwaitReply(t, early, "v", "GET", "k")
}

// With so long an election timeout, a group counts as leaderless only after an ordinary backup has given up.
func TestPartialBackupWaitsOutALongElectionTimeout(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_election_timeout": "4000"})
	cluster.Lead(a)
	lastReply(t, cluster.Dial(a), "SET "+k0+" v;SET "+k3+" v")
	cluster.Kill(b)
	cluster.Kill(c)
	cluster.Await(a, "the loss of its leads", func(s *topology.Status) bool { return !s.ServesSome() })
	var out strings.Builder
	source := datatools.Source{Dir: cluster.Dir("a"), Partial: true}
	if err := source.Backup(t.Context(), &out, cluster.Dir("backup")); !errors.Is(err, datatools.ErrPartial) || !strings.Contains(out.String(), "2 keys") {
		t.Fatal(err, out.String())
	}
}
