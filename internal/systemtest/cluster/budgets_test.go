package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// overwrite writes so many MiB into 4 MiB of keys.
func overwrite(t *testing.T, conn *testkit.Conn, mebibytes int) {
	value := make([]byte, 16<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // never fails
	testkit.Load(t, conn, mebibytes*64, func(i int) []string { return []string{"SET", strconv.Itoa(i % 256), string(value)} })
}

func awaitRaftFilesWithin(t *testing.T, dir string, mebibytes int64) {
	var sum int64
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprint(sum>>20, " MiB of files to shrink to ", mebibytes) }), func() bool {
		sum = 0
		for _, path := range systemtest.Files(t, dir, "cluster/raft/*") {
			if info, err := os.Stat(path); err == nil {
				sum += info.Size()
			}
		}
		return sum <= mebibytes<<20
	})
}

func TestGroupsShareOneBudgetForTheRaftLog(t *testing.T) {
	tell(t, 3, "--cluster-shards 16 --auto-aof-rewrite-min-size 8mb", func(s story) {
		overwrite(t, s.Dial(t, a), 100)
		for node := range s.Nodes {
			awaitRaftFilesWithin(t, s.Dir(node), 40)
		}
		s.agree(a, b, c)
	})
}

func TestRaftLogKeepsToASmallDisk(t *testing.T) {
	dir := systemtest.SmallDisk(t, "96m")
	tell(t, 1, "--replication-factor 1 --data-dir "+dir, func(s story) {
		for range 8 {
			overwrite(t, s.Dial(t, a), 24)
			awaitRaftFilesWithin(t, dir, 48)
		}
	})
}

func TestWaitingWorkersLeaveTheLeaderItsConnections(t *testing.T) {
	tell(t, 3, "--max-connections 30", func(s story) {
		s.lead(a, "")
		leader := s.client(a)
		var workers []client
		for i := range 60 {
			workers = append(workers, s.client(i%3))
			workers[i].send("BRPOP jobs 0")
			testkit.AwaitReply(t, leader.Conn, fmt.Sprintf("blocked_clients:%d\r", i+1), "INFO", "clients")
		}
		s.client(b).expect("LPUSH jobs"+strings.Repeat(" job", 60), "60")
		for _, worker := range workers {
			if reply := worker.next(); !strings.Contains(reply, "jobs") {
				t.Fatal(reply)
			}
		}
		s.Kill(t, b)
		s.Kill(t, c)
		testkit.AwaitReply(t, leader.Conn, "connected_clients:22\r", "INFO", "clients")
		for range 8 {
			s.client(a).expect("PING", "PONG")
		}
		if v, _ := s.Dial(t, a).Receive(patience); !strings.Contains(v.Text(), "max number of clients") {
			t.Errorf("client 31 got %v", v)
		}
	})
}

func TestKeysExpireAfterTheImportingNodeHasDied(t *testing.T) {
	for _, command := range []string{"REPLICAOF NO ONE", "CONFIG SET cluster-replace-after 1"} {
		t.Run(command, func(t *testing.T) {
			tell(t, 3, "", func(s story) {
				s.lead(a, "")
				source, leader := testkit.StartBinary(t, "--repl-diskless-sync-delay", "0"), s.client(a)
				old := testkit.Connect(t, source)
				systemtest.Follow(t, s.Dial(t, c), source.Addr)
				for _, value := range []string{"1", "2"} { // the command leaves a living node's import alone
					testkit.Must(t, old, "SET", "old", value)
					testkit.AwaitReply(t, leader.Conn, value, "GET", "old")
					leader.expect("REPLICAOF NO ONE", "OK")
				}
				s.Kill(t, c)
				leader.expect("SET session 1 PX 1", "OK")
				testkit.Eventually(t, "the key to expire", func() bool {
					leader.ask(command) // until the node counts as down
					return systemtest.Info(t, leader.Conn, "expired_keys") == "1"
				})
			})
		})
	}
}

func TestNodeWhoseBackendFillsItsVolumeCanStillTakeSnapshots(t *testing.T) {
	testkit.Slow(t)
	dir := systemtest.SmallDisk(t, "256m")
	tell(t, 1, "--replication-factor 1 --storage-backend lmdb --max-memory 64mb --data-dir "+dir, func(s story) {
		conn, random, value := s.Dial(t, a), rand.NewChaCha8([32]byte{}), make([]byte, 16<<10)
		keys := 0
		for reply := ""; !strings.Contains(reply, "MISCONF"); keys++ {
			_, _ = random.Read(value) // never fails
			reply = testkit.Ask(t, conn, "SET", fmt.Sprint("{one}", keys), string(value))
		}
		if stored := keys * len(value); stored < 24<<20 {
			t.Errorf("full after %d MiB", stored>>20)
		}
		for range 2 { // the second has a whole snapshot beside it
			s.client(a).expect("SAVE", "OK")
		}
		testkit.Load(t, conn, keys, func(i int) []string { return []string{"DEL", fmt.Sprint("{one}", i)} })
		testkit.AwaitReply(t, conn, "OK", "SET", "after", "room")
	})
}
