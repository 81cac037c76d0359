package storage

import (
	"fmt"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

// A node pages what a single server does, as leader and as follower, and still has the whole value for whatever needs that.
func TestNodesPageLargeValues(t *testing.T) {
	const elements, elementBytes = 6000, 1000
	t.Parallel()
	testkit.Slow(t)
	eachReal(t, func(t *testing.T, name string) {
		c := testkit.StartCluster(t, 3, "--storage-backend", name, "--max-memory", "32mb", "--cluster-election-timeout", "3000")
		nodes := []client{{c.Dial(t, 0), t}, {c.Dial(t, 1), t}, {c.Dial(t, 2), t}}
		first, plain := nodes[0], start(t, "memory", "appendonly=no").client
		both := func(commands ...string) {
			t.Helper()
			for _, command := range commands {
				wantSameReply(t, first, plain, command)
			}
		}
		agree := func() {
			t.Helper()
			for _, node := range nodes {
				node.await("DEBUG DIGEST", plain.ask("DEBUG DIGEST"))
			}
		}
		for _, to := range []client{first, plain} {
			to.fillKeyed("")
			to.produce(queues[1], 1, elements, elementBytes)
			testkit.Load(t, to.Conn, elements, func(i int) []string { return []string{"RPUSH", "l", element(i, elementBytes)} })
			to.fill("k", 20_000) // so that memory is full
		}
		use := func(round int) {
			t.Helper()
			both(keyedCommands(fmt.Sprintf(`HINCRBY h A 1;HGET h B;SADD s new%d;ZINCRBY z 7 C;ZPOPMIN z;ZRANGE z 500 510;LPOP l 100;RPUSH l v;LINDEX l 3000;`+
				`XADD q %d-1 f v;XREADGROUP GROUP g c COUNT 100 STREAMS q >`, round, elements+round))...)
			// A digest does not show XREADGROUP, which a follower applies only with the next write or heartbeat.
			both("SET round " + strconv.Itoa(round))
		}
		// pageAll leaves each value paged on each node, and changed.
		pageAll := func(round int) {
			t.Helper()
			agree()
			for _, node := range nodes {
				node.do("DEBUG DEMOTE")
			}
			use(round)
			agree()
		}

		use(0)
		pageAll(1)
		for i, node := range nodes {
			if bytes, leaves := node.fact("used_memory_dataset"), node.fact(leafReads); bytes > 4<<20 || leaves == 0 || leaves > 500 {
				t.Errorf("node %d has %d bytes in memory, and has read %d leaves", i, bytes, leaves)
			}
		}

		// A node that is killed finds its checkpoint, and one without a backend loads the snapshot of paged values.
		nodes[2].do("SAVE")
		for round, flags := range [][]string{nil, {"--storage-backend", "memory", "--max-memory", "256mb"}, nil} {
			use(2 + round)
			c.Kill(t, 2)
			c.Start(t, 2, flags...)
			c.Settle(t)
			nodes[2] = client{c.Dial(t, 2), t}
			agree()
		}

		pageAll(5)
		for _, to := range []string{"0", "1"} {
			mustSay(t, "", "cluster", "move", "0-16383", "--to", to, "--host", c.Host(0), "--port", strconv.Itoa(testkit.NodePort))
		}
		pageAll(6)
		waited := func() (reads int64) {
			for _, node := range nodes {
				reads += node.fact(blocking)
			}
			return reads
		}
		before := waited()
		if both("HGETALL h", "LRANGE l 0 -1", "XRANGE q - +", "RENAME l {l}renamed", "COPY z {z}copy"); waited() > before {
			t.Error("shards have waited for whole values")
		}
		agree()
	})
}
