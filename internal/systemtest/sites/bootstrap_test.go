package sites

import (
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func writeOldValues(s *site) {
	s.do("SET text old", "INCRBY n 10", "SET gone 1", "SADD s x y", "RPUSH jobs 1 2", "HSET h f old")
	s.await("OK", "JSON.SET", "d", "$", "[1]")
	s.do("JSON.ARRINSERT d $ 0 0")
}

func writeNewValues(s *site) {
	s.do("SET text new", "INCRBY n 990", "DEL gone", "SREM s x", "LPOP jobs", "RPUSH jobs 3", "HSET h f new", "JSON.ARRPOP d $ 0")
}

func (c cluster) expectNewValues() {
	c.client(1).await(`"new"`, "GET", "text")
	c.agree()
	testkit.Expect(c.t, c.server, "1) \"new\"\n2) \"1000\"\n3) (nil)", "MGET", "text", "n", "gone")
	testkit.Expect(c.t, c.server, `1) "y"`, "SMEMBERS", "s")
	testkit.Expect(c.t, c.server, "1) \"2\"\n2) \"3\"", "LRANGE", "jobs", "0", "-1")
	testkit.Expect(c.t, c.server, `"new"`, "HGET", "h", "f")
	testkit.Expect(c.t, c.server, `"[1]"`, "JSON.GET", "d")
}

func TestRestoredClusterRewindsNoOtherSite(t *testing.T) {
	for _, form := range []string{"directory", "archive"} {
		t.Run(form, func(t *testing.T) {
			c := newCluster(t)
			c.server.start()
			c.found(c.asSite()...)
			writeOldValues(c.server)
			c.agree()
			backup := filepath.Join(t.TempDir(), "backup")
			if form == "archive" {
				systemtest.Succeeds(t, "backup", c.Dir(1), "--to", backup)
			} else {
				systemtest.Succeeds(t, "backup", c.Dir(1), backup)
			}
			writeNewValues(c.server)
			c.agree()
			for i := range c.Nodes {
				c.Kill(t, i)
				if err := os.RemoveAll(c.Dir(i)); err != nil {
					t.Fatal(err)
				}
			}
			systemtest.Contains(t, systemtest.Succeeds(t, "restore", backup, c.Dir(0)), "the data of a site")
			c.found(append(c.asSite(), "--cluster-shards", "3")...)
			c.expectNewValues()
		})
	}
}

func TestSiteThatBecomesAClusterRewindsNoOtherSite(t *testing.T) {
	for _, backend := range []string{"memory", "lmdb"} {
		t.Run(backend, func(t *testing.T) {
			c := newCluster(t, "--storage-backend", backend)
			c.server.start()
			c.Start(t, 0, append(c.asSite(), "--enable-clustering=no", "--join", "")...)
			single := c.client(0)
			writeOldValues(single)
			agree(single, c.server)
			single.do("CRDT.PAUSE 1", "INCRBY unsent 5")
			c.Nodes[0].Stop()
			writeNewValues(c.server)
			c.found(c.asSite()...)
			c.server.await(`"5"`, "GET", "unsent")
			c.expectNewValues()
		})
	}
}

func TestClusterFromAPlainServerAddsItsKeysToTheOtherSite(t *testing.T) {
	c := newCluster(t)
	c.server.start()
	c.server.fill("theirs", 1000)
	c.Start(t, 0, "--enable-clustering=no", "--join", "")
	c.client(0).fill("ours", 20_000)
	c.Nodes[0].Stop()
	c.found(c.asSite()...)
	c.server.await("21000", "DBSIZE")
	c.agree()
}

func TestConversionWithoutAnAOFHappensOnce(t *testing.T) {
	for _, backend := range []string{"memory", "lmdb"} {
		t.Run(backend, func(t *testing.T) {
			all, flags := newSites(t, 2), []string{"--aof-enabled=no", "--storage-backend", backend}
			a, b := all[0], all[1]
			b.startWith(append(flags, "--data-dir", b.dir))
			b.do("SET price old", "SET account 1")
			b.server.Stop()
			a.start()
			b.start(flags...)
			agree(b, a)
			b.kill()
			a.do("SET price new", "DEL account")
			b.start(flags...)
			agree(a, b)
			testkit.Expect(t, a, "1) \"new\"\n2) (nil)", "MGET", "price", "account")
		})
	}
}

func TestClusterFromAFormerSiteBecomesNoSite(t *testing.T) {
	c := newCluster(t)
	c.Start(t, 0, append(c.asSite(), "--enable-clustering=no", "--join", "")...)
	c.client(0).do("SET text old")
	c.Nodes[0].Stop()
	c.found()
	c.client(1).await(`"old"`, "GET", "text")
	c.Nodes[0].Stop()
	_ = c.Launch(t, 0, c.asSite()...)
	if _, err := c.Nodes[0].Wait(patience); err != nil {
		t.Fatal(err)
	}
	systemtest.Contains(t, c.Nodes[0].Log(), "site_accept_copy")
}

func TestBackupFromBeforeTheConversionRewindsNoOtherSite(t *testing.T) {
	all := newSites(t, 2)
	a, b, backup := all[0], all[1], filepath.Join(t.TempDir(), "backup")
	b.startWith([]string{"--data-dir", b.dir})
	b.do("SET price old", "SET account 1")
	systemtest.Succeeds(t, "backup", b.dir, backup)
	b.server.Stop()
	a.start()
	b.start()
	agree(b, a)
	a.do("SET price new", "DEL account")
	b.kill()
	systemtest.Succeeds(t, "restore", backup, b.dir, "--force")
	for range 2 {
		b.start()
		b.await("site_accept_copy", "DEL", "none")
		testkit.Expect(t, a, "1) \"new\"\n2) (nil)", "MGET", "price", "account")
		b.kill()
	}
	b.start("--site-accept-copy", "yes")
	a.await(`"old"`, "GET", "price")
}

// The standby has never taken a write, and a new site has no data by which to refuse the copy.
func TestStandbyThatStartsOnAnOldCopyRewindsNoOtherSite(t *testing.T) {
	all := newSites(t, 3)
	a, standby, added, backup := all[0], all[1], all[2], filepath.Join(t.TempDir(), "backup")
	a.startWith([]string{"--data-dir", a.dir})
	a.fill("price:", 100)
	systemtest.Succeeds(t, "backup", a.dir, backup)
	a.server.Stop()
	withPeers := func(s *site, peers ...*site) { s.start("--site-peers", peersOf(s, peers)) }
	withPeers(a, standby)
	withPeers(standby, a)
	settled(a, standby)
	a.do("FLUSHALL")
	standby.kill()
	systemtest.Succeeds(t, "restore", backup, standby.dir, "--force")
	withPeers(standby, a, added)
	standby.await("site_accept_copy", "DEL", "none")
	standby.kill()
	a.kill()
	withPeers(standby, a, added)
	standby.await("site_accept_copy", "DEL", "none")
	withPeers(added, standby)
	added.await("may be outdated", "CRDT.STATUS")
	withPeers(a, standby)
	a.await("may be outdated", "CRDT.STATUS")
	testkit.Expect(t, a, "(integer) 0", "DBSIZE")
	testkit.Expect(t, added, "(integer) 0", "DBSIZE")
}

func TestPeerThatWasTriedOutStopsNoConversion(t *testing.T) {
	all := newSites(t, 2)
	production, tried := all[0], all[1]
	tried.start("--site-peers", "")
	tried.do("SET ping 1", "DEL ping")
	settled(tried)
	tried.server.Stop()
	production.startWith([]string{"--data-dir", production.dir})
	production.fill("key:", 10_000)
	production.server.Stop()
	production.start()
	tried.start()
	agree(all...)
	production.do("SET later 1")
	tried.await("(integer) 10001", "DBSIZE")
}
