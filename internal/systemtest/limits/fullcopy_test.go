//go:build linux

package limits

import (
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// The peer has a larger disk, so the removals come together with values that the full site lacks.
func TestDeletionsAtAPeerMakeRoomAtAFullSite(t *testing.T) {
	const diskBytes, itemBytes, batch, collections = 64 * mib, 2000, 500, 64
	for _, row := range []struct {
		name, add, remove string
		flags             []string
		isAway            bool
	}{
		{"strings", "SET k# @", "DEL k#", nil, false},
		{"fields", "HSET h% # @", "HDEL h% #", nil, false},
		{"queues", "RPUSH q% @", "LPOP q%", nil, false},
		{"lmdb", "SET k# @", "DEL k#", []string{"--storage-backend", "lmdb"}, false},
		{"left behind", "SET k# @", "DEL k#", nil, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			if row.flags != nil {
				needBackend(t, row.name)
			}
			c := newCell(t, inMemory, 2)
			c.dir = filepath.Join(systemtest.SmallDisk(t, strconv.Itoa(diskBytes)), "data")
			ours, theirs := c.freePort(), c.freePort() // of two sites, only that with the lower ID leaves the other behind
			c.peer = testkit.StartBinary(t, "--site-id", "1", "--site-port", theirs, "--site-peers", "2=127.0.0.1:"+ours)
			c.start(append(row.flags, "--site-id", "2", "--site-port", ours, "--site-peers", "1=127.0.0.1:"+theirs)...)
			peer, random, value := testkit.Connect(t, c.peer), rand.NewChaCha8([32]byte{}), make([]byte, itemBytes)
			send := func(command string, from, count int) {
				testkit.Load(t, peer, count, func(i int) []string {
					args := strings.Fields(strings.NewReplacer("#", strconv.Itoa(from+i), "%", strconv.Itoa((from+i)%collections)).Replace(command))
					if _, _ = random.Read(value); args[len(args)-1] == "@" {
						args[len(args)-1] = string(value)
					}
					return args
				})
			}
			items := 0
			for ; c.info("disk_full") == 0; items += batch {
				send(row.add, items, batch)
				testkit.Must(t, peer, "SET", "items", strconv.Itoa(items))
				testkit.Eventually(t, "the site to have the batch, or be full", func() bool {
					return testkit.Must(t, c.conn, "GET", "items").Text() == strconv.Itoa(items) || c.info("disk_full") == 1
				})
			}
			send(row.add, items, items/8)
			if row.isAway {
				c.server.Kill()
				testkit.Must(t, peer, "CONFIG", "SET", "peer_max_lag", "1")
				testkit.AwaitReply(t, peer, "left-behind", "CRDT.STATUS")
			}
			if send(row.remove, 0, items); row.isAway {
				testkit.AwaitReply(t, peer, "crdt_ledger_keys:0\r", "INFO", "crdt") // so the partitions come whole
				c.restart()
			}
			testkit.Eventually(t, "the sites to agree", func() bool {
				return testkit.Ask(t, c.conn, "CRDT.DIGEST") == testkit.Ask(t, peer, "CRDT.DIGEST")
			})
			c.recovers()
		})
	}
}

// The primary has a larger disk. The replica's AOF must leave room for a snapshot of what stays.
func TestDeletionsAtThePrimaryMakeRoomAtAFullReplica(t *testing.T) {
	const diskBytes, pages, staying = 64 * mib, 900, 150
	c := newCell(t, asReplica, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, strconv.Itoa(diskBytes)), "data")
	c.start()
	primary := testkit.Connect(t, c.peer)
	for number := range pages {
		testkit.Must(t, primary, "SET", pageKey(number), page(number))
	}
	testkit.AwaitReply(t, c.conn, "(integer) 1", "EXISTS", pageKey(pages-1))
	c.healthNames(noSpace)
	deletePages(t, primary, staying, pages)
	testkit.AwaitReply(t, c.conn, "(integer) 0", "EXISTS", pageKey(pages-1))
	testkit.Must(t, c.conn, "REPLICAOF", "NO", "ONE")
	testkit.AwaitReply(t, c.conn, "OK", "SET", "promoted", "1")
	c.server.Kill()
	c.peer.Kill()
	c.restart()
	hasPages(t, c.conn, 0, staying)
}

// The other nodes have larger disks. The full one refuses entries, and so learns of the deletions only from snapshots.
func TestDeletionsMakeRoomAtAFullFollower(t *testing.T) {
	const diskBytes, pages, staying = 64 * mib, 900, 16
	cluster := testkit.NewCluster(t, 3, "--cluster-election-timeout", "2000")
	cluster.Start(t, 0)
	cluster.Start(t, 1)
	cluster.Start(t, 2, "--data-dir", systemtest.SmallDisk(t, strconv.Itoa(diskBytes)))
	cluster.Settle(t)
	conn := cluster.Dial(t, 0)
	for number := range pages {
		testkit.AwaitReply(t, conn, "OK", "SET", pageKey(number), page(number))
	}
	testkit.Eventually(t, "the follower to use up its reserve", func() bool { return strings.Contains(cluster.Nodes[2].Log(), "so is its reserve") })
	deletePages(t, conn, staying, pages)
	testkit.Eventually(t, "the follower to have room", func() bool {
		log := cluster.Nodes[2].Log()
		return strings.LastIndex(log, "the disk has room again") > strings.LastIndex(log, "the disk is ")
	})
	cluster.Kill(t, 1)
	testkit.Eventually(t, "a write that needs the follower", func() bool { return testkit.Ask(t, cluster.Dial(t, 0), "SET", "later", "1") == "OK" })
}

// The replica's changes crowd its memory, and no checkpoint can take them.
func TestReplicaWithAFullBackendCanBePromoted(t *testing.T) {
	const diskBytes, items, itemBytes = 64 * mib, 25_000, 4000
	needBackend(t, "rocksdb")
	c := newCell(t, asReplica, 2)
	c.dir = filepath.Join(systemtest.SmallDisk(t, strconv.Itoa(diskBytes)), "data")
	c.start("--storage-backend", "rocksdb", "--max-memory", "128mb")
	testkit.Load(t, testkit.Connect(t, c.peer), items, func(i int) []string {
		const perPage = pageBytes / itemBytes
		return []string{"SET", strconv.Itoa(i), page(i / perPage)[i%perPage*itemBytes:][:itemBytes]}
	})
	c.logNames("replication pauses")
	testkit.Must(t, c.conn, "REPLICAOF", "NO", "ONE")
	testkit.Expect(t, c.conn, "(integer) 1", "EXISTS", "0")
}
