package replicated

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// follower is the state of shard 0 on a node that does nothing else, with a way to give it effects.
func follower(t *testing.T) (s *state, apply func(effects ...string) error) {
	d := &Dataset{log: slog.New(slog.DiscardHandler), shards: 2, o: Options{Config: config.Default()}}
	e, err := engine.New(engine.Options{Config: d.o.Config, Families: embedded.Families(), Cluster: d, ClusterShards: d.shards})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	d.engine = e
	d.topology.Store(&topology.Topology{Epoch: 5})
	s = newState(d, 0, e.Shards.Shards[:1])
	return s, func(effects ...string) error {
		var p []byte
		for _, line := range effects {
			p = effect.Append(p, 2, bytes.Fields([]byte(line))...)
		}
		return s.Apply(group.Batch{Effects: p})
	}
}

// differences shows one state the samples of a walk through another.
func differences(t *testing.T, leader, s *state) uint64 {
	before := s.counts.differences.Load()
	for w := new(walk); w.database != 3; {
		var sample []byte
		leader.exclusive(func(c *shard.Call) {
			_ = timeless(c, func(c *shard.Call) error { sample = leader.sample(c, w); return nil })
		})
		if err := s.Apply(group.Batch{Origin: originSamples, Effects: sample}); err != nil {
			t.Fatal(err)
		}
	}
	return s.counts.differences.Load() - before
}

func TestSamplesFindDifferences(t *testing.T) {
	leader, write := follower(t)
	_ = write("SET s v PXAT 1000", "HSET h f v g w", "HPEXPIREAT h 1000 FIELDS 1 f", "RPUSH l a b", "SADD set x 2 1", "SREM set x")
	var saved bytes.Buffer
	if err := leader.Cut(func() {})(&saved); err != nil {
		t.Fatal(err)
	}
	s, apply := follower(t)
	for _, damage := range []string{"SET s w KEEPTTL", "PEXPIREAT s 1001", "HDEL h f", "LSET l 0 c", "DEL set", "SET more 1", "RENAME l m"} {
		if err := s.Load(bytes.NewReader(saved.Bytes())); err != nil || differences(t, leader, s) != 0 {
			t.Fatalf("the snapshot differs: %v", err)
		}
		if err := apply(damage); err != nil || differences(t, leader, s) == 0 {
			t.Errorf("%s is not found: %v", damage, err)
		}
	}
}

func TestFenceOutlivesASnapshot(t *testing.T) {
	old, _ := follower(t)
	var saved bytes.Buffer
	s, _ := follower(t)
	err := old.Apply(group.Batch{Origin: originFences, Effects: []byte(`{"epoch":6,"sealed":{"first":3,"last":4}}` + "\n")})
	if err = errors.Join(err, old.Cut(func() {})(&saved), s.Load(&saved)); err != nil || s.engine.Tenure(0) != nil {
		t.Fatalf("%v; or it serves by a topology that is too old", err)
	}
	s.topology.Store(&topology.Topology{Epoch: 6})
	if s.catchUp(); s.engine.Tenure(0).Serves(4) || !s.engine.Tenure(0).Serves(5) {
		t.Error("it serves other slots than those that are not sealed")
	}
}

func TestNonsenseIsAnError(t *testing.T) {
	s, apply := follower(t)
	for _, effects := range [][]string{{""}, {"NOSUCH"}, {"PUBLISH a b"}, {"SET a"}, {"SET a 1", "LPUSH a 1"}} {
		if apply(effects...) == nil {
			t.Errorf("%q is applied", effects)
		}
	}
	const set = "\x02\x03\x03SET\x01k\x01v"
	for n := 1; n <= len(set); n++ {
		if err := s.Apply(group.Batch{Effects: []byte(set[:n])}); (err == nil) != (n == len(set)) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
	for _, snapshot := range []string{"", "{", "{\"version\":2}\n", "{}\n\x01\x00\x00", "{}\n\x00\x01\xff\xff\xff\xff\xff\x01x", "{}\n\x00\x01\x01x"} {
		if s.Load(strings.NewReader(snapshot)) == nil {
			t.Errorf("%q is loaded", snapshot)
		}
	}
}

func TestClockBehindRevivesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c nodeClock
		now := c.NowMillis()
		for _, ahead := range []int64{2000, -1000, 1000, 86_400_000} {
			if c.raise(now + ahead); c.NowMillis() != now+2000 {
				t.Errorf("after a leader at %+d ms the clock is at %+d", ahead, c.NowMillis()-now)
			}
		}
	})
}
