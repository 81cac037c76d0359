package clustertest_test

import (
	"io"
	"strings"
	"testing"

	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/cmd/hyperkv/remote"
	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestBackupHoldsTheUsers(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"replication_factor": "1", "users": "user former on >secret +@all"}
	old := clustertest.Start(t, 1, settings)
	lastReply(t, old.Dial(a), "SELECT 1;SET k v;ACL SETUSER shop on >secret +@all ~* db=1;ACL DELUSER former;ACL SETUSER default -keys")
	if err := datatools.Backup(t.Context(), io.Discard, nil, old.Dir("a"), old.Dir("backup"), remote.Login{}, nil); err != nil {
		t.Fatal(err)
	}
	for password, ofStrangers := range map[string]string{"": "NOPERM", "its own": "NOAUTH"} {
		settings["auth_password"] = password
		restored := clustertest.New(t, 1, settings)
		if err := datatools.Restore(t.Context(), io.Discard, nil, old.Dir("backup"), restored.Dir("a"), false); err != nil {
			t.Fatal(err)
		}
		restored.Restart(a)
		testkit.Eventually(t, "the bootstrap", func() bool { return strings.Contains(restored.Log(a), "the cluster has the data") })
		for commands, want := range map[string]string{
			"AUTH shop secret;SELECT 1;GET k": `"v"`, "AUTH shop secret;SELECT 2": "NOPERM", "AUTH former secret": "WRONGPASS", "KEYS *": ofStrangers,
		} {
			if got := lastReply(t, restored.Dial(a), commands); !strings.Contains(got, want) {
				t.Errorf("with the password %q, %s: %s", password, commands, got)
			}
		}
		if password == "" && restored.Status(a).Topology.Level != topology.SecondLevel {
			t.Error("the cluster has a user above its level")
		}
	}
}
