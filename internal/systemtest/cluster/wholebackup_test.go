package cluster

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"hyperkv/internal/rdb"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/migrate"
)

// chainReader is a migrate.Target that keeps the rounds of writeChain.
type chainReader struct {
	migrate.Nowhere
	rounds [4]int
	keys   int
}

func (r *chainReader) Key(k *rdb.Key, raw []byte) error {
	text, err := rdb.NewBytesReader(raw).Text()
	r.rounds[slices.Index(chainKeys, string(k.Name))], _ = strconv.Atoi(string(text))
	r.keys++
	return err
}

// A backup that has a write has all that were answered before that was sent, whichever nodes lead their groups.
func TestWholeBackupIsOfOneMoment(t *testing.T) {
	c := testkit.StartCluster(t, 3)
	awaitRounds, _ := writeChain(t, c.Nodes[0].Addr, "SET")
	for _, meanwhile := range []string{"PING", "CLUSTER MOVE 3000-3500 2", "CLUSTER TRANSFER b 0 2"} {
		awaitRounds(2)
		systemtest.DoLines(t, c.Dial(t, 0), meanwhile)
		var all sync.WaitGroup
		for _, n := range c.Nodes {
			all.Go(func() {
				for range 30 {
					var got chainReader
					err := migrate.Sync{Address: migrate.Address{Host: n.Addr}}.Copy(t.Context(), &got)
					if r := got.rounds; err != nil || got.keys != 4 || r[0] < r[1] || r[1] < r[2] || r[2] < r[3] || r[3] < max(r[0]-1, 1) {
						t.Errorf("after %s: %d keys of rounds %v, %v", meanwhile, got.keys, r, err)
						return
					}
				}
			})
		}
		all.Wait()
	}
}

func TestWholeBackupAndItsTools(t *testing.T) {
	c, single := testkit.StartCluster(t, 3), testkit.Connect(t, systemtest.StartWithDebug(t, 1))
	for _, conn := range []*testkit.Conn{c.Dial(t, 0), single} {
		systemtest.WriteAllTypes(t, conn)
		systemtest.DoLines(t, conn, "SETRANGE large 3000000 x", "HPEXPIREAT hash 4000000000000 FIELDS 1 f", "SPEXPIREAT set 4000000000000 MEMBERS 1 a")
		testkit.Must(t, conn, "FUNCTION", "LOAD", movedLibrary)
	}
	systemtest.DoLines(t, c.Dial(t, 2), "SAVE")
	c.Kill(t, 2)
	backup := filepath.Join(t.TempDir(), "backup")
	systemtest.Fails(t, "from a node that runs", "backup", c.Dir(2), backup)
	systemtest.Fails(t, "stop it first", "export", c.Dir(1), "--format", "jsonl")
	systemtest.Fails(t, "from a node that runs", "restore", c.Dir(2), backup)
	systemtest.Succeeds(t, "backup", c.Dir(1), backup)
	if got, want := keysAndLibraries(t, systemtest.StartRestored(t, backup, 2)), keysAndLibraries(t, single); got != want {
		t.Errorf("the backup has %s\nwant %s", got, want)
	}

	next := testkit.NewCluster(t, 1, "--replication-factor", "1", "--cluster-shards", "2")
	systemtest.Succeeds(t, "restore", backup, next.Dir(0))
	next.Start(t, 0)
	next.Settle(t)
	holdsSame(t, next.Nodes[0], c.Nodes[0])
	testkit.Expect(t, next.Dial(t, 0), "1) (integer) 4000000000000", "SPEXPIRETIME", "set", "MEMBERS", "1", "a")

	systemtest.Checks(t, 1, c.Dir(1), false, "stop it first")
	systemtest.Checks(t, 0, c.Dir(2), false, `node "c"`, "group meta: entries")
	for _, pattern := range []string{"*snap*", "wal-*"} {
		file := systemtest.Files(t, c.Dir(2), "cluster/raft/"+pattern)[0]
		systemtest.FlipBit(t, file, 100)
		systemtest.Checks(t, 1, c.Dir(2), true, filepath.Base(file), "joins as a new one")
	}

	if _, err := exec.LookPath("redis-cli"); err == nil {
		file := filepath.Join(t.TempDir(), "dump.rdb")
		systemtest.RunTool(t, "redis-cli", "-h", c.Host(0), "-p", strconv.Itoa(testkit.NodePort), "--rdb", file)
		systemtest.Checks(t, 0, file, false, "508 keys")
	}
}

func TestASingleServerDoesNotOpenAClustersData(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, 1, "--replication-factor", "1")
	systemtest.DoLines(t, c.Dial(t, 0), "SET k v", "ACL SETUSER app on >secret +@all ~*")
	backup := filepath.Join(t.TempDir(), "backup")
	systemtest.Succeeds(t, "backup", c.Dir(0), backup)
	c.Kill(t, 0)
	names := func(dir string) string {
		return fmt.Sprint(systemtest.Files(t, dir, "*"), systemtest.Files(t, dir, "snapshots/*"))
	}
	for dir, login := range map[string][]string{backup: {"--requirepass", "own"}, c.Dir(0): {"--aclfile", systemtest.WriteConfig(t, "user default on >own +@all ~*\n")}} {
		before := names(dir)
		for _, flags := range [][]string{nil, {"--aclfile", systemtest.WriteConfig(t, "user other on >own\n")}} {
			_, err := testkit.LaunchBinary(t, nil, append(flags, "--data-dir", dir)...)
			systemtest.Contains(t, fmt.Sprint(err), "with the users app", "--enable-clustering")
		}
		if after := names(dir); after != before {
			t.Errorf("the refused starts have changed %s to %s", before, after)
		}
		conn := testkit.Connect(t, testkit.StartBinary(t, append(login, "--data-dir", dir)...))
		testkit.AwaitReply(t, conn, "OK", "AUTH", "own")
		testkit.AwaitReply(t, conn, `"v"`, "GET", "k")
	}
}
