//go:build linux

package limits

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

var longWord = strings.Repeat("w", 16<<10)

// numbered makes commands that end with a long word, another one each time. As keys, all words have the same slot.
func numbered(words string) func(int) []byte {
	return func(i int) []byte {
		return resp.AppendCommandString(nil, append(strings.Fields(words), fmt.Sprint("{tag}", i, longWord))...)
	}
}

// A hoard is a way in which one client makes the server hold more and more.
type hoard struct {
	name string
	// first is sent once, and piece again and again.
	first string
	piece func(i int) []byte
	// fedByOther says that another client sends the pieces, while the hoarder reads nothing.
	fedByOther bool
	// writes says that a replica refuses first.
	writes bool
}

var hoards = []hoard{
	{name: "an endless argument", first: "*2\r\n$4\r\nECHO\r\n$536870000\r\n", piece: func(int) []byte { return []byte(longWord) }},
	{name: "endless arguments", first: "*100000000\r\n$4\r\nMGET\r\n", piece: func(int) []byte { return []byte(strings.Repeat("$1\r\nk\r\n", 2000)) }},
	{name: "MULTI", first: "MULTI\r\n", piece: numbered("GET")},
	{name: "input behind XREAD", first: "XREAD BLOCK 0 STREAMS empty $\r\n", piece: numbered("GET")},
	{name: "input behind WAIT", first: "WAIT 9 0\r\n", piece: numbered("GET"), writes: true},
	{name: "channels", piece: numbered("SUBSCRIBE")},
	{name: "patterns", piece: numbered("PSUBSCRIBE")},
	{name: "tracked prefixes", first: "HELLO 3\r\n", piece: numbered("CLIENT TRACKING ON BCAST PREFIX")},
	{name: "watched keys", piece: numbered("WATCH")},
	{name: "unread messages", first: "SUBSCRIBE news\r\n", piece: numbered("PUBLISH news"), fedByOther: true},
	{name: "unread MONITOR", first: "MONITOR\r\n", piece: numbered("ECHO"), fedByOther: true},
}

// Whatever a client makes the server hold counts towards maxmemory-clients, and the client is closed there.
func TestMemoryOfClients(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start("--maxmemory-clients", "8mb")
		l := c.startLoad("key", mib, mib)
		l.succeeds(t)
		for _, h := range hoards {
			if h.writes && c.column == asReplica {
				continue
			}
			t.Log(h.name)
			checkMemory := c.boundMemory(c.usualGrowthMax())
			c.hoardUntilEvicted(h)
			c.readsGoOn()
			checkMemory()
		}
		c.logNames("maxmemory-clients")
		c.losesNothing(l)
	})
}

func (c *cell) hoardUntilEvicted(h hoard) {
	t := c.t
	t.Helper()
	before := c.evictedClients()
	conn := dial(t, "tcp", c.server.Addr)
	defer conn.Close()
	if _, err := io.WriteString(conn, h.first); err != nil {
		t.Fatal(err)
	}
	if h.fedByOther {
		if _, err := testkit.NewConn(conn).Receive(testkit.Patience); err != nil {
			t.Fatal(err)
		}
		conn = dial(t, "tcp", c.server.Addr)
		defer conn.Close()
	}
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	go flood(testkit.NewConn(conn), h.piece)
	testkit.Eventually(t, "the eviction of a client for "+h.name, func() bool { return c.evictedClients() > before })
}

// evictedClients counts on all nodes of a cluster, since a forwarded command holds memory at its leader.
func (c *cell) evictedClients() (sum int) {
	if c.cluster == nil {
		return int(c.info("evicted_clients"))
	}
	for _, node := range c.cluster.Nodes {
		conn := testkit.Connect(c.t, node)
		n, _ := strconv.Atoi(systemtest.Info(c.t, conn, "evicted_clients"))
		conn.Close()
		sum += n
	}
	return sum
}

// What outlives a command, or the client, has a bound of its own. There the server forgets older entries, or refuses new ones.
func TestMemoryOfSharedTables(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start("--max-memory", "32mb", "--script-memory-max", "8mb", "--slowlog-log-slower-than", "0")
		l := c.startLoad("key", mib, mib)
		l.succeeds(t)
		conn := testkit.Connect(t, c.server)
		// f sends a command with many different long words in the place of @.
		f := func(refusal string, command ...string) {
			t.Log(command)
			defer c.boundMemory(80 * mib)()
			defer c.readsGoOn()
			word, got := strings.Repeat(longWord, 16), ""
			for i := 0; i < 128*mib/len(word) && got == ""; i++ {
				var args []string
				for _, arg := range command {
					args = append(args, strings.Replace(arg, "@", fmt.Sprint(i, word), 1))
				}
				if reply, err := conn.Do(args...); err != nil {
					t.Fatal(err)
				} else if reply.Err() != nil && !strings.HasPrefix(reply.Text(), "MOVED") { // a node forwards no tracked read
					got = reply.Err().Error()
				}
			}
			if (got == "") != (refusal == "") || !strings.Contains(got, refusal) {
				t.Errorf("the refusal is %.200q, want %q", got, refusal)
			}
		}
		f("", "CLIENT", "SETNAME", "@") // which the slow log keeps too
		testkit.Must(t, conn, "CLIENT", "SETNAME", "")
		testkit.Must(t, conn, "CLIENT", "TRACKING", "ON")
		f("", "GET", "@")
		f("", "EVAL_RO", "return 1 --@", "0")
		f("memory", "EVAL_RO", "local t = {} for i = 1, 1e4 do t[i] = ARGV[1] .. i end", "0", "@")
		f("OOM", "SCRIPT", "LOAD", "return 2 --@")
		c.losesNothing(l)
	})
}

// Keys stay in memory also with a backend, so long names fill max_memory in every column. A replica has its primary's limit.
func TestMemoryOfDataset(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start("--eviction-policy", "noeviction")
		writer := testkit.Connect(t, c.writable)
		testkit.Must(t, writer, "CONFIG", "SET", "maxmemory", strconv.Itoa(maxMemory))
		kept := c.startLoad("key", mib, mib)
		kept.succeeds(t)
		checkMemory := c.boundMemory(c.usualGrowthMax())
		l := c.startLoad(longWord, 2*maxMemory, 2*maxMemory) // with the names, ten times max_memory
		if c.readDuring(l.done); l.broken != nil || !strings.HasPrefix(fmt.Sprint(l.firstRefusal), "OOM") {
			t.Errorf("the first refusal is %v, and the connection has ended with %v", l.firstRefusal, l.broken)
		}
		c.readsGoOn()
		checkMemory()
		for key := range l.acknowledged {
			testkit.Expect(t, writer, "(integer) 1", "DEL", l.key(key))
		}
		c.losesNothing(kept)
	})
}
