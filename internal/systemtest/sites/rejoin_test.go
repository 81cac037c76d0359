package sites

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// startWithReadyz starts the site with an admin port, and returns what asks its /readyz.
func (s *site) startWithReadyz(flags ...string) (readyz func() string) {
	port := strconv.Itoa(testkit.FreePort(s.t))
	s.start(append(flags, "--metrics-port", port)...)
	return readyzAt(s.t, "127.0.0.1:"+port)
}

func readyzAt(t testing.TB, address string) func() string {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	return func() string {
		response, err := client.Get("http://" + address + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // a part of it fails the comparison
		return fmt.Sprint(response.StatusCode, " ", string(body))
	}
}

func awaitReady(t *testing.T, readyz func() string) {
	t.Helper()
	testkit.Eventually(t, "/readyz", func() bool { return strings.HasPrefix(readyz(), "200") })
}

func (s *site) loseVolume() {
	s.kill()
	if err := os.RemoveAll(s.dir); err != nil {
		s.t.Fatal(err)
	}
}

func TestNewSiteIsReadyWithItsFirstCopy(t *testing.T) {
	all := newSites(t, 3)
	first, added := all[0], all[1]
	firstReadyz := first.startWithReadyz("--site-peers", "")
	awaitReady(t, firstReadyz)
	first.fill("k", 20_000)
	agree(first)

	added.start() // site 3 cannot be reached
	added.await("site_peers does not name it", "CRDT.STATUS")
	added.do("SET k0 earlier")
	added.kill()
	readyz := added.startWithReadyz()
	first.fill("k", 1000)
	first.do("SET k0 later")
	agree(first)
	if said := readyz(); !strings.HasPrefix(said, "503") || !strings.Contains(said, "first copy of the data from site 1") {
		t.Errorf("before its first copy, the site says %s", said)
	}
	testkit.Must(t, first, "CONFIG", "SET", "site_peers", first.peers)
	testkit.Eventually(t, "the copy", func() bool {
		if said := firstReadyz(); !strings.HasPrefix(said, "200") {
			t.Fatalf("the first site says %s", said)
		}
		return strings.HasPrefix(readyz(), "200")
	})
	testkit.Expect(t, added, "(integer) 20000", "DBSIZE")
	testkit.Expect(t, added, `"later"`, "GET", "k0")

	first.do("CRDT.PAUSE 2")
	added.kill()
	awaitReady(t, added.startWithReadyz())
	first.kill()
	added.loseVolume()
	awaitReady(t, added.startWithReadyz())
}

func TestEmptySiteTakesNoKeyForAbsentUntilItsCopy(t *testing.T) {
	all := startSites(t, 2)
	a, emptied := all[0], all[1]
	a.do("SET k old", "HSET h f old", "ZADD z 1 m")
	agree(all...)
	emptied.loseVolume()
	a.do("CRDT.PAUSE 2")
	emptied.start()
	conditional := []string{"SET k new NX", "SET k new NX EX 100", "SET k new IFNE old", "SETNX k new", "MSETNX k new", "MSETEX 1 k new NX", "HSETNX h f new",
		"HSETEX h FNX FIELDS 1 f new", "ZADD z NX 2 m"}
	emptied.do("SET other v")
	replacing := []string{"APPEND k x", "SETRANGE k 1 x", "SETBIT k 1 1", "BITFIELD k INCRBY u8 0 1", "JSON.MERGE j $ {}", "ZADD z GT 0 m",
		"ZADD z LT 2 m", "GEOADD z NX 1 1 m", "RENAMENX other k", "COPY other k", "RESTORE k 0 x", "MOVE other 1"}
	for _, command := range append(replacing, conditional...) {
		if reply := testkit.Ask(t, emptied, strings.Fields(command)...); !strings.Contains(reply, "LOADING") {
			t.Errorf("%s: %s", command, reply)
		}
	}
	a.do("CRDT.RESUME 2")
	agree(all...)
	emptied.do(conditional...)
	testkit.Expect(t, emptied, `"old"`, "GET", "k")

	a.kill()
	emptied.loseVolume()
	emptied.start()
	emptied.await("OK", "SET", "k", "alone", "NX")
}

func TestNodeIsReadyWithItsCopy(t *testing.T) {
	server := newSites(t, 1)[0]
	c := cluster{testkit.NewCluster(t, 1, "--replication-factor", "1"), t, server}
	server.peers = "2=" + c.Host(0) + ":" + clusterSitePort
	server.start("--peer-max-lag", "1")
	readyz := readyzAt(t, fmt.Sprint(c.Host(0), ":", testkit.NodePort+1))
	for i, volume := range []string{"empty", "old"} {
		server.fill(volume, 20_000)
		agree(server)
		c.Start(t, 0, c.asSite()...)
		testkit.Eventually(t, "the admin port, which opens after the clients' port", func() bool { return strings.Contains(c.Nodes[0].Log(), "http://") })
		awaitReady(t, readyz)
		testkit.Expect(t, c.client(0), fmt.Sprint("(integer) ", 20_000*(i+1)), "DBSIZE")
		c.agree()
		c.Nodes[0].Stop()
	}
}

func TestEmptySiteWritesDocumentsWhileAnotherIsDown(t *testing.T) {
	all := startSites(t, 3)
	all[0].await("OK", "JSON.SET", "d", "$", "{}")
	agree(all...)
	all[1].kill()
	all[2].loseVolume()
	all[2].start()
	all[2].await("OK", "JSON.SET", "d", "$.n", "1")
	all[0].await(`{"n":1}`, "JSON.GET", "d")
}

// An application logs users in and out, and works off jobs, at each site. Site 3 serves it before, during and after its copy.
func TestApplicationSurvivesAnEmptyVolume(t *testing.T) {
	for _, others := range []string{"today", "last release"} {
		t.Run(others, func(t *testing.T) {
			all := newSites(t, 3)
			if others != "today" {
				all[0].program = testkit.LastReleaseBinary(t)
				all[1].program = all[0].program
			}
			for _, s := range all {
				s.start()
			}
			const rooms = 40
			rounds := 0
			serve := func(s *site, stays bool) {
				if stays {
					rounds++
				}
				for room := range rooms {
					commands := "SADD online# guest,SREM online# guest,HSET users# guest 1,HDEL users# guest,ZADD due# 0 guest,ZREM due# guest,RPUSH jobs# guest@,LREM jobs# 1 guest@"
					if stays {
						commands += ",SADD online# @,HSET users# @ 1,ZADD due# 1 @,RPUSH jobs# @,INCR visits#"
					}
					s.do(strings.Split(strings.NewReplacer("#", strconv.Itoa(room), "@", strconv.Itoa(rounds)).Replace(commands), ",")...)
				}
			}
			for _, s := range all {
				serve(s, true)
			}
			lost := all[2]
			lost.do("XGROUP CREATE mail g 0 MKSTREAM", "XADD mail 1 job done", "XADD mail 2 job open", "XREADGROUP GROUP g c COUNT 1 STREAMS mail >", "XACK mail g 1-3")
			agree(all...)

			lost.loseVolume()
			for _, s := range all[:2] {
				s.do("CRDT.PAUSE 3")
				serve(s, true)
			}
			lost.start()
			serve(lost, false)
			lost.do("XGROUP CREATE mail g 0 MKSTREAM")
			for _, s := range all[:2] {
				s.do("CRDT.RESUME 3")
			}
			testkit.Eventually(t, "the copy", func() bool {
				for _, s := range all {
					serve(s, true)
				}
				return lost.fact("crdt", "crdt_transfers_total") > 0 && lost.fact("crdt", "crdt_partitions_awaited") == 0
			})
			agree(all...)
			for room := range rooms {
				for _, size := range []string{"SCARD online%d", "HLEN users%d", "ZCARD due%d", "LLEN jobs%d", "INCRBY visits%d 0"} {
					testkit.Expect(t, all[room%3], fmt.Sprint("(integer) ", rounds), strings.Fields(fmt.Sprintf(size, room))...)
				}
			}
			for _, s := range all {
				if next := testkit.Ask(t, s, "XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", "mail", ">"); !strings.Contains(next, "open") {
					t.Errorf("site %d delivers %s", s.number, next)
				}
			}
		})
	}
}

func TestSilentAndRemovedSitesMergeByTheirDots(t *testing.T) {
	all := startSites(t, 3, "--peer-max-lag", "1")
	a, b, silent := all[0], all[1], all[2]
	a.do("SADD s old", "SET gone v")
	agree(all...)
	leave := func(own string) {
		silent.do("CRDT.PAUSE 1", "CRDT.PAUSE 2", own)
		a.await("crdt_peer3:state=left-behind", "INFO", "crdt")
	}
	rejoin := func() {
		silent.do("CRDT.RESUME 1", "CRDT.RESUME 2")
		agree(all...)
	}
	leave("DEL s")
	silent.do("SET k earlier")
	time.Sleep(2 * time.Millisecond) // timestamps have milliseconds
	a.do("SET k later", "SADD s new", "DEL gone")
	agree(a, b)
	rejoin()
	testkit.Expect(t, silent, "1) \"later\"\n2) (nil)", "MGET", "k", "gone")
	testkit.Expect(t, silent, `1) "new"`, "SMEMBERS", "s")

	for _, s := range all[:2] {
		testkit.Must(t, s, "CONFIG", "SET", "site_peers", peersOf(s, all[:2]))
	}
	testkit.Must(t, silent, "CONFIG", "SET", "site_peers", "")
	silent.do("DEL s", "INCR {k}n")
	a.do("SADD s newer", "DEL k", "INCRBY {k}n 1000")
	agree(a, b)
	agree(silent)
	for _, s := range all {
		testkit.Must(t, s, "CONFIG", "SET", "site_peers", s.peers)
	}
	agree(all...)
	testkit.Expect(t, b, `1) "newer"`, "SMEMBERS", "s")
	testkit.Expect(t, b, "1) (nil)\n2) \"1001\"", "MGET", "k", "{k}n")
}
