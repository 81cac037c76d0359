//go:build linux

package limits

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

// maxMemory is that of smallCache.
const maxMemory = 16 * mib

var smallCache = []string{"--max-memory", strconv.Itoa(maxMemory), "--eviction-policy", "lru"}

// Ten times max_memory goes in without an error. Without a backend the dataset fits, so no key may be evicted for input.
func TestFastSender(t *testing.T) {
	forEachCell(t, func(t *testing.T, c *cell) {
		c.start(smallCache...)
		datasetBytes := maxMemory / 8
		if c.hasBackend() {
			datasetBytes = 10 * maxMemory
		}
		checkMemory := c.boundMemory(c.usualGrowthMax())
		l := c.startLoad("key", 10*maxMemory, datasetBytes)
		c.readDuring(l.done)
		l.succeeds(t)
		c.recovers()
		checkMemory()
		c.heldLittleInput()
		c.losesNothing(l)
	})
}

// Where other servers take part, each key is new: the server has to evict or to demote, while it also replicates.
func TestFastSenderOfNewKeys(t *testing.T) {
	for _, column := range []column{asReplica, asNode, asSite} {
		for _, storage := range []string{"memory", "lmdb"} {
			t.Run(string(column)+"/"+storage, func(t *testing.T) {
				testkit.Rotate(t)
				c := newCell(t, column, 4)
				needBackend(t, storage)
				c.start(append(smallCache, "--storage-backend", storage, "--replica-ignore-maxmemory=false")...)
				checkMemory := c.boundMemory(c.usualGrowthMax())
				l := c.startLoad("key", 10*maxMemory, 10*maxMemory)
				l.succeeds(t)
				c.recovers()
				checkMemory()
				if c.heldLittleInput(); storage != "memory" {
					l.verify(t, c.conn)
				}
			})
		}
	}
}

// A write waits for room also when the waiting input of all senders together is more than max_memory.
func TestManyFastSenders(t *testing.T) {
	for _, column := range []column{onRocksDB, onLMDB} {
		t.Run(string(column), func(t *testing.T) {
			c := newCell(t, column, 2)
			c.start(smallCache...)
			var loads []*load
			for i := range 200 {
				loads = append(loads, c.startLoad(strconv.Itoa(i), mib/4, mib/4))
			}
			for _, l := range loads {
				l.succeeds(t)
			}
			c.losesNothing(loads...)
		})
	}
}

func TestFastSenderOnEachTransport(t *testing.T) {
	for _, engine := range []string{"epoll", "uring"} {
		t.Run(engine, func(t *testing.T) {
			if engine == "uring" {
				testkit.NeedUring(t)
			}
			c := newCell(t, onLMDB, 2)
			authority := testkit.NewAuthority(t, "authority")
			identity, tlsPort, socket := authority.Sign("server"), c.freePort(), filepath.Join(t.TempDir(), "s")
			c.start(append(smallCache, "--netio-engine", engine, "--unixsocket", socket, "--tls-port", tlsPort,
				"--tls-cert-file", identity.CertFile, "--tls-key-file", identity.KeyFile, "--tls-auth-clients", "no")...)
			for name, connect := range map[string]func() net.Conn{
				"tcp":  func() net.Conn { return dial(t, "tcp", c.server.Addr) },
				"unix": func() net.Conn { return dial(t, "unix", socket) },
				"tls": func() net.Conn {
					return tls.Client(dial(t, "tcp", "127.0.0.1:"+tlsPort), &tls.Config{RootCAs: authority.Pool(), ServerName: "localhost"})
				},
			} {
				conn := connect()
				testkit.Must(t, testkit.NewConn(conn), "PING") // after which it joins a ring
				l := startLoadOn(conn, name, maxMemory, maxMemory)
				l.succeeds(t)
				l.verify(t, c.conn)
				c.heldLittleInput()
			}
		})
	}
}
