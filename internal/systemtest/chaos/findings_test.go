//go:build linux

package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// These tests bring about what has broken RedisRaft under Jepsen, or users of hashicorp/raft. They bear the numbers
// of those projects' issues, and follow their patterns, not their steps.
// Clients work all the while, and finish judges what they have seen.

// startLed starts a run of three nodes, of which the first leads all groups.
func startLed(t *testing.T, flags ...string) (r *run, leader, second, third *node) {
	t.Parallel()
	r = startRun(t, setup{nodes: 3, replicas: 3, fsync: "always", smallDisks: true, flags: flags}, testkit.Seed(t))
	r.leadAll(r.members[0])
	return r, r.members[0], r.members[1], r.members[2]
}

// The checker can fail: followers that are allowed to show old values are found out.
func TestStaleReadsAreNoticed(t *testing.T) {
	r, leader, follower, _ := startLed(t)
	writer, reader := r.newClient(), r.newClient()
	defer writer.hangUp()
	defer reader.hangUp()
	writer.address, writer.alternatives = leader.address(), nil
	reader.address, reader.alternatives, reader.greeting = follower.address(), nil, []string{"READONLY"}
	h := &history{key: tags[0] + "stale", verbs: kinds[0]}
	r.await("a stale read", func() bool {
		write, read := writer.newOperation("SET"), reader.newOperation("GET")
		r.histories.end(h, write, writer.send(write.words(h.key))[0])
		r.histories.end(h, read, reader.send(read.words(h.key))[0])
		return write.err == nil && read.err == nil && read.text != write.value
	})
	r.histories.mu.Lock()
	r.histories.all = append(r.histories.all, h)
	r.histories.mu.Unlock()
	if err := r.verdict(); !strings.Contains(fmt.Sprint(err), h.key+" is Illegal") {
		t.Fatalf("the verdict is: %v", err)
	}
}

// Followers did not apply the log, so any failover lost everything.
func TestRedisRaft14FailoverKeepsData(t *testing.T) {
	r, leader, _, _ := startLed(t)
	leader.kill()
	r.awaitWrites()
	r.finish()
}

// After a start, reads were answered before the log was applied. Here all data is in the log.
func TestRedisRaft18NoEmptyReadAfterRestart(t *testing.T) {
	r, _, _, _ := startLed(t, "--auto-aof-rewrite-min-size", "16mb")
	r.killAll(r.members...)
	r.employ(r.newClient(), time.Millisecond, func(c *client) { r.histories.pipeline(c, 1, true) })
	r.finish()
}

// A leader that was deposed while it stood still answered from what it had. As a rule Raft steps down before the reads
// are seen, so the lease itself is tested in cluster/group.
func TestRedisRaftNoStaleReadAfterPause(t *testing.T) {
	r, leader, _, _ := startLed(t)
	leader.server.signal(syscall.SIGSTOP)
	r.awaitWrites()
	c := r.newClient()
	defer c.hangUp()
	c.address, c.patience = leader.address(), awaitPatience
	paused := leader.server
	time.AfterFunc(50*time.Millisecond, func() { paused.signal(syscall.SIGCONT) })
	r.histories.pipeline(c, 30, true)
	r.finish()
}

// Writes that were handed on went round in circles, and writes that were refused at a change of leaders were read later.
func TestRedisRaftNoLoopsNoAbortedReads(t *testing.T) {
	r, leader, second, third := startLed(t)
	plain, redirected := r.newClient(), r.newClient()
	redirected.greeting, redirected.leaders = []string{"CLUSTER", "SLOTS"}, map[int]string{}
	for _, c := range []*client{plain, redirected} {
		r.employ(c, time.Millisecond, func(c *client) { r.histories.pipeline(c, pipelineMax, false) })
	}
	for _, n := range []*node{second, third, leader} {
		r.leadAll(n)
	}
	r.finish()
}

// Split brain: a leader that is cut off must not make itself a majority by removing others.
func TestRedisRaft17IsolatedLeaderRemovesNobody(t *testing.T) {
	needPartitions(t)
	r, leader, second, _ := startLed(t)
	r.join()
	r.leadAll(leader)
	r.split(leader)
	second.mayEnd = true
	if r.tell(leader, "CLUSTER", "FORGET", second.name) == nil {
		t.Error("a leader without a majority has removed a node")
	}
	r.awaitWrites()
	r.heal()
	r.beginLeaving(second) // which may have come about by now
	r.finish()
}

// Split brain: a leader that is replaced behind a partition comes back, and knows only the old members.
func TestRedisRaft28RemovedLeaderComesBack(t *testing.T) {
	needPartitions(t)
	r, leader, _, _ := startLed(t)
	r.join()
	r.split(leader)
	r.beginLeaving(leader)
	r.settle()
	r.restore()
	r.await("the removed node to end", leader.server.ended)
	r.finish()
}

// Split brain: the network parts two and two while replicas move from an old member to a new one.
func TestRedisRaft44PartitionDuringChangeOfMembers(t *testing.T) {
	needPartitions(t)
	r, leader, second, third := startLed(t)
	newcomer := r.join()
	r.beginLeaving(third)
	r.split(leader, newcomer)
	r.await("the partition to be noticed", func() bool {
		s := second.status()
		if s == nil {
			return false
		}
		n, err := s.Topology.Find(leader.name)
		return err == nil && !s.Reports[n.ID].Reachable
	})
	r.finish()
}

// Log and snapshot did not fit together at a start. Here a node dies while its groups exchange their logs for the
// leader's snapshots, and then has to lead with what it has.
func TestRedisRaft43CrashWhileSnapshotsArrive(t *testing.T) {
	r, leader, follower, _ := startLed(t)
	arrived := func() int { return strings.Count(follower.log(), "a snapshot has come from the leader") }
	before := arrived()
	follower.kill()
	r.await("a snapshot to arrive", func() bool {
		for _, tag := range tags {
			_, _ = leader.ask("SET", tag+"ballast", strings.Repeat("x", 1200<<10)) // more than it keeps of its log
		}
		r.awaitWrites()
		follower.start()
		r.await("the node to catch up", func() bool {
			s := follower.status()
			return arrived() > before || s != nil && s.Settled()
		})
		follower.kill()
		return arrived() > before
	})
	r.settle()
	r.leadAll(follower)
	r.finish()
}

// Entries were lost or doubled. Here a leader dies with entries that only it has, and leads again after the others
// have written their own in those places.
func TestRedisRaft52CrashDuringPartition(t *testing.T) {
	needPartitions(t)
	r, leader, second, _ := startLed(t)
	r.split(leader)
	r.awaitWrites()
	r.killAll(leader, second)
	r.heal()
	r.settle()
	r.finish()
}

// A snapshot that was written in part kept a node from starting.
func TestRedisRaft654HalfWrittenSnapshot(t *testing.T) {
	r, leader, _, _ := startLed(t)
	leader.mustInject(deathAtRename)
	r.await("the node to die in a snapshot", leader.server.ended)
	unfinished, _ := filepath.Glob(filepath.Join(leader.dataDir(), "cluster/raft/*.snapshot.tmp"))
	if len(unfinished) == 0 {
		t.Fatal("it has left no unfinished snapshot")
	}
	info, err := os.Stat(unfinished[0])
	must(t, err)
	must(t, os.Truncate(unfinished[0], info.Size()/2))
	r.finish()
}

// A leader whose disk hung went on sending heartbeats, and so led for ever.
func TestRaft503LeaderWithHungDisk(t *testing.T) {
	r, leader, _, _ := startLed(t)
	leader.mustInject(hangingDisk)
	r.awaitWrites()
	r.await("the node to give up", func() bool { return strings.Contains(leader.log(), "a write to the log has not ended") })
	leader.repairDisk() // no process ends while strace holds one of its threads
	r.await("the node to end", leader.server.ended)
	r.finish()
}

// A node that could store nothing was elected again and again.
func TestRaft614LeaderWithFailingDisk(t *testing.T) {
	r, leader, _, _ := startLed(t)
	leader.mustInject(failingSyncs)
	r.outlive(leader, "input/output error")
}

func TestLeaderWithFullDisk(t *testing.T) { outliveFullDisk(t, true) }

// No reserve helps against these errors, so the node's replicas stop, and start again when the disk is repaired.
func TestLeaderWhoseWritesFindNoRoom(t *testing.T) { outliveFullDisk(t, false) }

func outliveFullDisk(t *testing.T, hasReserve bool) {
	r, leader, _, _ := startLed(t)
	if hasReserve && r.smallDisks {
		leader.fillSmallDisk()
	} else {
		leader.mustInject(noSpace)
	}
	r.employ(r.newClient(), *pace, writeBallast) // the log has room in reserve
	r.await("the node to name its disk", func() bool {
		return strings.Contains(leader.log(), "disk is") || strings.Contains(leader.log(), "disk has room")
	})
	r.awaitWrites()
	if leader.server.ended() {
		t.Errorf("the node has ended:\n%s", leader.log())
	}
	r.finish()
}

// outlive finishes a run in which a node has to end and say why, and the others to go on.
func (r *run) outlive(n *node, reason string) {
	r.await("the node to end", n.server.ended)
	if n.server.State().Success() || !strings.Contains(n.log(), reason) {
		r.t.Errorf("want a failure because of %q, got %v:\n%s", reason, n.server.State(), n.log())
	}
	r.awaitWrites()
	r.finish()
}
