package storage

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine/tiering"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// expiringSizes give a packed collection, one with trees, and one that is stored in several segments.
var expiringSizes = []int{2, 600, 6000}

// expiring makes a hash and a set of each size, whose member "0" expires a while after all are filled. It says how many
// keys those are, and when that is.
func (c client) expiring(after time.Duration) (keys int64, at time.Time) {
	for _, size := range expiringSizes {
		testkit.Load(c.t, c.Conn, 2*size, func(i int) []string {
			return words(fmt.Sprintf([]string{"HSET hash%d %d value", "SADD set%d %d"}[i%2], size, i/2))
		})
	}
	at = time.Now().Add(after)
	for _, size := range expiringSizes {
		c.do(fmt.Sprintf("HPEXPIREAT hash%d %d FIELDS 1 0", size, at.UnixMilli()), fmt.Sprintf("SPEXPIREAT set%d %d MEMBERS 1 0", size, at.UnixMilli()))
	}
	return int64(2 * len(expiringSizes)), at
}

func (c client) wantFact(name string, want int64) {
	c.t.Helper()
	if got := c.fact(name); got != want {
		c.t.Errorf("%s is %d, want %d", name, got, want)
	}
}

func TestCollectionsWithExpiringMembersAreDemoted(t *testing.T) {
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		dir := "data_dir=" + quickDir(t)
		s := start(t, name, dir)
		keys, at := s.expiring(time.Hour)
		digest := s.ask("DEBUG DIGEST")
		s.do("DEBUG DEMOTE", "EXPIRE hash2 9999", "PERSIST hash2", "DEBUG DEMOTE") // which stores the record of a stub
		for _, when := range []string{"demoted", "restarted"} {
			s.wantFact(onDisk, keys)
			s.expect("INFO keyspace", "subexpiry=6")
			s.expect("DEBUG DIGEST", digest)
			visited := 0 // as for a replica that is told the deadlines behind its snapshot
			s.server.Engine().Shards.NewExclusive().Run(false, func(c *shard.Call) {
				c.DBAt(0).EachWithMembers(func(v *shard.Collection) {
					if v.MemberDeadline() == at.UnixMilli() {
						visited++
					}
				})
			})
			if s.wantFact(onDisk, keys); int64(visited) != keys {
				t.Errorf("%s: %d of %d collections show their deadlines", when, visited, keys)
			}
			if when == "demoted" {
				_ = s.stop()
				s = start(t, name, dir, "worker_threads=2")
			}
		}
		s.expect("HPEXPIRETIME hash6000 FIELDS 1 0", strconv.FormatInt(at.UnixMilli(), 10))
		s.do("DEL hash2", "SET hash600 text", "HEXPIRE hash6000 3000 FIELDS 1 1", "DEBUG DEMOTE")
		s.expect("INFO keyspace", "subexpiry=4")
		s.wantFact(onDisk, keys-1)
	})
}

func TestMembersOnDiskExpireWithoutACommand(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const lead = 15 * time.Second
	expired := func(s inside, keys int64) {
		s.await("INFO stats", fmt.Sprint("expired_subkeys:", keys, "\\r"))
		s.wantFact(blocking, 0)
		for _, size := range expiringSizes {
			s.expect(fmt.Sprint("HLEN hash", size), fmt.Sprint("(integer) ", size-1))
			s.expect(fmt.Sprint("SCARD set", size), fmt.Sprint("(integer) ", size-1))
		}
	}
	f := func(row string, test func(t *testing.T)) {
		t.Run(row, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
	for _, name := range real {
		f("after a restart with "+name, func(t *testing.T) {
			dir := "data_dir=" + quickDir(t)
			s := start(t, name, dir)
			keys, _ := s.expiring(lead)
			_ = s.stop()
			expired(start(t, name, dir), keys)
		})
	}
	f("on a replica", func(t *testing.T) {
		_, first := pretend()
		_, second := pretend()
		s, replica := start(t, first, "repl_diskless_sync_delay=0"), start(t, second)
		replica.follow(s)
		replica.await("INFO replication", "master_link_status:up")
		s.expiring(time.Hour)
		s.do("WAIT 1 0") // so that the replica is not behind when the time begins
		keys, _ := s.expiring(lead)
		s.do("WAIT 1 0", "DEBUG DEMOTE")
		replica.do("DEBUG DEMOTE")
		s.wantFact(onDisk, keys)
		replica.wantFact(onDisk, keys)
		expired(s, keys)
		replica.await("INFO keyspace", "subexpiry=0")
		replica.expect("DEBUG DIGEST", s.ask("DEBUG DIGEST"))
	})
	f("while the disk fails for a time", func(t *testing.T) {
		disk, name := pretend()
		s := start(t, name)
		keys, _ := s.expiring(lead)
		s.do("DEBUG DEMOTE")
		s.wantFact(onDisk, keys)
		disk.FailReads(errors.New("bad sector"))
		testkit.Eventually(t, "a failed read of each value", func() bool { return s.fact("storage_read_failures_total") >= keys })
		s.do("HSETEX warm PX 1 FIELDS 1 f v") // which the others do not hold up
		s.await("EXISTS warm", "0")
		disk.FailReads(nil)
		expired(s, keys+1)
	})
}

func TestCollectionsWhoseMembersExpireSoonFillNoMemory(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	s := start(t, anyReal(t), "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
	const hashes, valueBytes = 2 * smallLimit / 8000, 8000
	testkit.Load(t, s.Conn, 2*hashes, func(i int) []string {
		key := strconv.Itoa(i / 2)
		if i%2 == 0 {
			return []string{"HSET", key, "data", strings.Repeat("v", valueBytes), "soon", "1"}
		}
		return []string{"HPEXPIRE", key, "4000", "FIELDS", "1", "soon"}
	})
	testkit.Eventually(t, "all fields have expired", func() bool {
		s.do("SET other value")
		s.wantWithinLimit("while fields expire")
		return s.fact("expired_subkeys") == hashes
	})
}

func TestMembersThatExpireAtOneTimeFillNoMemory(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
	const keys, valueBytes = 3 * smallLimit / 20_000, 20_000
	s.do("DEBUG SET-ACTIVE-EXPIRE 0")
	testkit.Load(t, s.Conn, keys, func(i int) []string {
		if i%2 == 0 {
			return []string{"SADD", strconv.Itoa(i), strings.Repeat("v", valueBytes), "soon"}
		}
		return []string{"HSET", strconv.Itoa(i), "data", strings.Repeat("v", valueBytes), "soon", "1"}
	})
	at := time.Now().Add(2 * time.Second) // on a slow machine, the last commands remove their members themselves
	testkit.Load(t, s.Conn, keys, func(i int) []string {
		return words(fmt.Sprintf([]string{"SPEXPIREAT %d %d MEMBERS 1 soon", "HPEXPIREAT %d %d FIELDS 1 soon"}[i%2], i, at.UnixMilli()))
	})
	s.do("DEBUG DEMOTE")
	time.Sleep(time.Until(at))
	s.do("DEBUG SET-ACTIVE-EXPIRE 1")
	testkit.Eventually(t, "all members have expired", func() bool {
		s.do("SET other value")
		s.wantWithinLimit("while members expire")
		return strings.Contains(s.ask("INFO keyspace"), "subexpiry=0")
	})
}

// SREM needs no memory of its own, but a value that it has loaded and changed stays until a checkpoint.
func TestRemovalsFromValuesOnDiskWaitForCheckpoints(t *testing.T) {
	t.Parallel()
	s := start(t, anyReal(t), "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
	const keys, valueBytes = smallLimit / 20_000, 20_000
	testkit.Load(t, s.Conn, keys, func(i int) []string { return []string{"SADD", strconv.Itoa(i), strings.Repeat("v", valueBytes), "m"} })
	s.do("DEBUG DEMOTE")
	set, anchor := s.server.Engine().Shards, heldAnchor{held: make(chan struct{}), release: make(chan struct{})}
	go set.Backend().(*tiering.Store).Checkpoint(anchor)
	<-anchor.held
	defer close(anchor.release)
	for i := range keys {
		loaded := set.DiskStats().Loaded
		s.send(fmt.Sprint("SREM ", i, " m"))
		testkit.Eventually(t, "SREM to load or to wait", func() bool { return set.DiskStats().Loaded > loaded || set.WaitedForRoom() > 0 })
		if set.WaitedForRoom() > 0 {
			return
		}
		s.hears("1")
	}
	t.Errorf("no removal has waited, and %d bytes are unwritten", set.DiskStats().UnwrittenBytes)
}

// A heldAnchor keeps all checkpoints back until it is released, and then fails its own.
type heldAnchor struct {
	tiering.Anchor
	held, release chan struct{}
}

func (a heldAnchor) Prepare() error {
	close(a.held)
	<-a.release
	return errors.New("released")
}
