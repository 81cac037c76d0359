package cluster

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// The fixture is the directory of an only node at feature level 1: snapshots, and behind them in the log effects, a
// moved slot and samples. It is never written anew.
func TestDataOfLevelOneOpens(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 1, "--replication-factor", "1")}
	fixture, err := zip.OpenReader("testdata/level1.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer fixture.Close()
	const file = "cluster/topology.json"
	text, err := fs.ReadFile(fixture, file)
	text = bytes.ReplaceAll(text, []byte("127.0.0.1"), []byte(s.Host(a)))
	if err = errors.Join(err, os.CopyFS(s.Dir(a), fixture), os.WriteFile(filepath.Join(s.Dir(a), file), text, 0o600)); err != nil {
		t.Fatal(err)
	}
	s.Start(t, a)
	s.Await(t, "the rise to the floor", func(st *topology.Status) bool { return st.Settled() && st.Topology.Level == topology.LevelFloor })
	s.client(a).expect("GET a;PEXPIRETIME a;HGETALL b;XLEN c;LRANGE d 0 -1;DBSIZE;SELECT 3;GET b;CONFIG GET timeout;ACL USERS;FCALL f 0",
		"saved; 99999999999999; [f v]; 1; [x y]; 4; OK; 1; [timeout 900]; [ann default]; 7")

	// Deltas follow the whole topologies of the fixture.
	x := s.client(a)
	x.expect("MULTI", "OK")
	for i := range 1000 {
		x.expect("ACL SETUSER user"+strconv.Itoa(i), "QUEUED")
	}
	x.expect("EXEC;ACL SETUSER last on >secret", "[OK …]; OK")
	s.Kill(t, a)
	s.Start(t, a)
	s.Settle(t)
	s.client(a).expect("GET a;CONFIG GET timeout;ACL USERS;FCALL f 0;AUTH last secret", "saved; [timeout 900]; [ann default last user0 …]; 7; OK")
}
