package storage

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// A rotting backend returns some records with a flipped bit, until they are written again.
type rotting struct {
	backend.Backend
	rotten sync.Map // of backend.Key
}

// rottenText is in the values that rot.
var rottenText = strings.Repeat("rotten", 200)

func startRotting(t *testing.T, settings ...string) (inside, *rotting) {
	r := new(rotting)
	name := pretendWrapped(func(inner backend.Backend) backend.Backend {
		r.Backend = inner
		return r
	})
	return start(t, name, append(settings, "data_dir="+quickDir(t))...), r
}

// rot corrupts the values that have rottenText, of which there are so many.
func (r *rotting) rot(s inside, values int) {
	testkit.Eventually(s.t, "the values to be corrupt", func() bool {
		s.do("DEBUG DEMOTE")
		found := 0
		err := r.Backend.Iterate(backend.Values, backend.Key{}, func(k backend.Key, record []byte) bool {
			if bytes.Contains(record, []byte(rottenText)) {
				r.rotten.Store(k, true)
				found++
			}
			return true
		})
		s.do("DEBUG DEMOTE")
		return err == nil && found >= values
	})
}

func (r *rotting) seen(t backend.Table, k backend.Key, record []byte) []byte {
	if _, rotten := r.rotten.Load(k); rotten && t == backend.Values && len(record) > 0 {
		record = bytes.Clone(record)
		record[len(record)-1] ^= 1
	}
	return record
}

func (r *rotting) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	record, found, err := r.Backend.Get(t, k, dst)
	return r.seen(t, k, record), found, err
}

func (r *rotting) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return r.Backend.Iterate(t, from, func(k backend.Key, record []byte) bool { return visit(k, r.seen(t, k, record)) })
}

func (r *rotting) Apply(batch *backend.Batch) error {
	for _, c := range batch.Changes() {
		if c.Table == backend.Values {
			r.rotten.Delete(c.Key)
		}
	}
	return r.Backend.Apply(batch)
}

// rottingSites are sites of which the first has a rotting backend. Their test's keys share a partition.
type rottingSites struct {
	all   []inside
	ports []int
	disk  *rotting
}

func startRottingSites(t *testing.T, count int) *rottingSites {
	g := new(rottingSites)
	for i := range count {
		g.ports = append(g.ports, testkit.FreePort(t))
		settings := []string{"worker_threads=1", fmt.Sprint("site_id=", 1+i), fmt.Sprint("site_port=", g.ports[i])}
		var s inside
		if i == 0 {
			s, g.disk = startRotting(t, settings...)
		} else {
			s = start(t, "memory", append(settings, "data_dir="+quickDir(t))...)
		}
		g.all = append(g.all, s)
	}
	return g
}

// link makes the first so many sites each other's peers.
func (g *rottingSites) link(count int) {
	for i, s := range g.all[:count] {
		var peers []string
		for other, port := range g.ports[:count] {
			if other != i {
				peers = append(peers, fmt.Sprint(1+other, "=127.0.0.1:", port))
			}
		}
		s.do("CONFIG SET site_peers " + strings.Join(peers, ","))
	}
}

func (g *rottingSites) awaitSettled(s inside) {
	testkit.Eventually(s.t, "all to be settled", func() bool {
		return s.fact("crdt_ledger_keys")+s.fact("crdt_partitions_unsettled") == 0 && s.fact("crdt_ledger_bytes") > 0
	})
}

func (g *rottingSites) awaitEqual(t *testing.T) {
	for _, s := range g.all[1:] {
		testkit.Eventually(t, "equal digests", func() bool { return g.all[0].ask("DEBUG DIGEST") == s.ask("DEBUG DIGEST") })
	}
}

func TestASiteFetchesCorruptValuesFromItsPeer(t *testing.T) {
	t.Parallel()
	g := startRottingSites(t, 2)
	damaged, peer := g.all[0], g.all[1]
	g.link(2)
	damaged.do("SET {t}string "+rottenText, "HSET {t}hash a "+rottenText, "RPUSH {t}list "+rottenText, "SADD {t}set "+rottenText,
		"XADD {t}stream * a "+rottenText, "SET {t}gone "+rottenText, "SET untouched "+rottenText)
	peer.await("DBSIZE", "7")
	g.disk.rot(damaged, 7)
	peer.do("APPEND {t}string !", "HSET {t}hash b 2", "RPUSH {t}list 2", "SADD {t}set 2", "XADD {t}stream * b 2", "DEL {t}gone", "SET {t}other 1")
	want := peer.ask("DEBUG DIGEST")
	damaged.await("DEBUG DIGEST", want)
	damaged.do("RPUSH {t}list 3")
	peer.await("LLEN {t}list", "3")
	g.awaitEqual(t)
}

// The last writes of two keys are lost before they were sent. The peer has an earlier value of one of them.
func TestASiteGoesOnWithoutCorruptValuesThatItHasNotSent(t *testing.T) {
	t.Parallel()
	g := startRottingSites(t, 2)
	damaged, peer := g.all[0], g.all[1]
	g.link(2)
	damaged.do("SET {t}old earlier")
	peer.await("GET {t}old", "earlier")
	damaged.do("CRDT.PAUSE 2", "SET {t}old "+rottenText, "SET {t}new "+rottenText, "SET {t}sound 1")
	g.disk.rot(damaged, 2)
	damaged.do("CRDT.RESUME 2")
	peer.await("GET {t}sound", "1")
	damaged.await("GET {t}old", "earlier")
	peer.expect("GET {t}old", "earlier")
	damaged.do("EXPIRE {t}new 1000", "PERSIST {t}new")
	for _, command := range []string{"GET {t}new", "RENAME {t}new {t}renamed", "MOVE {t}new 1", "COPY {t}new {t}copy"} {
		if reply := damaged.ask(command); !strings.Contains(reply, "IOERR") {
			t.Errorf("%s: %.100s", command, reply)
		}
	}
	damaged.do("FLUSHALL", "SET {t}new again")
	g.awaitEqual(t)
}

func TestANewSiteGetsAllButACorruptValue(t *testing.T) {
	t.Parallel()
	g := startRottingSites(t, 2)
	damaged, peer := g.all[0], g.all[1]
	damaged.do("SET {t}lost "+rottenText, "SET {t}sound 1")
	damaged.fill("key", 200)
	testkit.Eventually(t, "the changes to be reported", func() bool { return damaged.fact("crdt_partitions_unsettled") > 0 })
	g.awaitSettled(damaged)
	g.disk.rot(damaged, 1)
	g.link(2)
	peer.await("DBSIZE", "201")
	damaged.expect("EXISTS {t}lost", "1")
	peer.do("SET {t}lost again")
	g.awaitEqual(t)
}

func TestAThirdSiteGetsAValueThatIsCorruptAtTheFirst(t *testing.T) {
	t.Parallel()
	g := startRottingSites(t, 3)
	g.link(2)
	g.all[0].do("SET {t}key " + rottenText)
	g.all[1].await("GET {t}key", rottenText)
	g.awaitSettled(g.all[0])
	g.disk.rot(g.all[0], 1)
	g.link(3)
	for _, s := range g.all {
		s.await("GET {t}key", rottenText)
	}
}

func TestSlotsMoveWithACorruptValue(t *testing.T) {
	t.Parallel()
	s, disk := startRotting(t, "enable_clustering=yes", "cluster_shards=2", "replication_factor=1", fmt.Sprint("cluster_port=", testkit.FreePort(t)))
	s.await("GET {a}", "(nil)")
	s.await("GET {b}", "(nil)")
	s.fill("{a}", 100)
	s.do("SET {a}key " + rottenText)
	disk.rot(s, 1)
	s.beginMove()
	s.awaitMove()
	s.await("GET {a}key", rottenText)
	s.read("{a}", 0, 100)
}
