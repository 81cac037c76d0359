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
