//go:build linux

package stress

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/diskspace"
)

// The events here are an operator's tasks, as the manual describes them. Other events may make a task fail, which breaks no law.

// tell sends a command until the server takes it, and does not wait for that. Commands for one server keep their order.
func (w *world) tell(s *server, words ...string) {
	earlier, done := s.told, make(chan struct{})
	s.told = done
	w.operators.Go(func() {
		defer close(done)
		if earlier != nil {
			<-earlier
		}
		for deadline := time.Now().Add(*patience); !s.isLost.Load() && time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
			if r := s.ask(words...); r.err == nil || r.isFinalRefusal() || r.lacksIndex() || r.saysFull() {
				w.history.Println(s, words, r.Value)
				return
			}
		}
	})
}

func (r reply) isFinalRefusal() bool {
	says := func(words string) bool { return strings.Contains(r.Text(), words) }
	return strings.HasPrefix(r.Text(), "ERR") && !says("max number") && !says("no majority") && !says("first wait until")
}

func send(words ...string) func(*world, *server) func() {
	return func(w *world, s *server) func() {
		w.tell(s.writable(), words...)
		return nil
	}
}

func (s *server) writable() *server {
	if s.primary != nil {
		return s.primary
	}
	return s
}

// backup lets the server retain less AOF for the next run than the default, for which the disks have no room.
func backup(w *world, s *server) func() {
	archive := filepath.Join(w.dir, "disks", "archive")
	w.operators.Go(func() { _ = w.tool("backup", s.writable().dataDir(), "--to", archive, "--hold-log", "32mb") })
	return nil
}

func flush(w *world, s *server) func() {
	end := w.doubt(flushed, nil, 0)
	w.operators.Go(func() {
		sent, r := w.now(), s.writable().ask("FLUSHALL")
		if w.history.Println(s, "FLUSHALL", r.err); r.err == nil && !w.has("sites disaster") { // such a site may lack its own writes
			w.noteFlush(write{s.site.number, sent, w.now()})
		}
		if r.err == nil || r.isRefusal() {
			end()
		}
	})
	return nil
}

func alterIndex(w *world, s *server) func() {
	for _, l := range w.workloads {
		if l.query != nil {
			w.tell(s.writable(), "FT.ALTER", l.name, "SCHEMA", "ADD", "$.colour", "AS", "colour", "TAG")
		}
	}
	return nil
}

// upgrade is for a server that has begun with the last release.
func upgrade(w *world, s *server) func() {
	if !s.isRedis {
		s.program = *binary
	}
	start := stop(w, s)
	return func() {
		// The last release holds no reserve. If it has taken the last byte, nothing can log a deletion.
		if w.has("tight") && diskspace.Free(s.disk) < mib {
			w.history.Println("the volume is enlarged by 2 MiB")
			w.must(exec.Command("mount", "-o", "remount,size="+itoa(tightDiskBytes+2*mib), s.disk).Run())
		}
		start()
	}
}

func (w *world) announcePeers() {
	for _, s := range w.members() {
		if w.has("sites") {
			w.tell(s, "CONFIG", "SET", "site_peers", w.peersOf(s.site))
		}
	}
}

func addSite(w *world, _ *server) func() {
	w.startWorkers(w.addSite().servers[0])
	return w.announcePeers
}

func pauseLink(w *world, s *server) func() {
	tellOthers := func(name string) {
		for _, other := range w.members() {
			if other.site != s.site {
				w.tell(other, name, itoa(s.site.number))
			}
		}
	}
	tellOthers("CRDT.PAUSE")
	return func() { tellOthers("CRDT.RESUME") }
}

// unpeer takes a site and the others out of each other's site_peers, and puts them back.
func unpeer(w *world, s *server) func() {
	for _, member := range w.members() {
		peers := slices.DeleteFunc(strings.Fields(w.peersOf(member.site)), func(peer string) bool {
			return member.site == s.site || strings.HasPrefix(peer, itoa(s.site.number)+"=")
		})
		w.tell(member, "CONFIG", "SET", "site_peers", strings.Join(peers, " "))
	}
	return w.announcePeers
}

// nodeFor returns the server if it is a node, and otherwise the first node.
func (w *world) nodeFor(s *server) *server {
	if s.site.isCluster {
		return s
	}
	return w.servers[0]
}

// clusterTool does not wait for the operation: interrupting the tool does not cancel that.
func (w *world) clusterTool(words ...string) {
	words = append(words, "--host", w.members()[0].host, "--port", clientPort)
	w.operators.Go(func() { _ = w.toolWithin(10*time.Second, append([]string{"cluster"}, words...)...) })
}

func addNode(w *world, _ *server) func() {
	w.startWorkers(w.addServer(w.sites[0]))
	return w.announcePeers
}

func drain(w *world, s *server) func() {
	w.clusterTool("drain", w.nodeFor(s).name)
	return func() { w.clusterTool("drain", w.nodeFor(s).name, "--undo") }
}

func transfer(w *world, s *server) func() {
	w.clusterTool("transfer", w.nodeFor(s).name)
	return func() { w.clusterTool("transfer", "auto") }
}

func reshard(w *world, _ *server) func() {
	w.clusterTool("reshard", itoa(w.number("shards")*3/4))
	return nil
}

// fewerCopies lowers the replication factor for a while, so that there are more nodes than copies.
func fewerCopies(w *world, s *server) func() {
	w.tell(w.nodeFor(s), "CLUSTER", "SET", "REPLICATION-FACTOR", "2")
	return func() { w.tell(w.nodeFor(s), "CLUSTER", "SET", "REPLICATION-FACTOR", "3") }
}

// failover swaps primary and replica, and swaps them back. A restart in between would undo one half, since the flags name the roles.
func failover(w *world, _ *server) func() {
	pair, calm := w.servers[:2], w.disturb()
	w.operators.Go(func() {
		defer calm()
		for i, primary := range pair {
			next, deadline := pair[1-i], time.Now().Add(*patience)
			for !strings.Contains(primary.ask("INFO", "replication").Text(), "master_link_status:up") && sleep(w.ctx, 200*time.Millisecond) {
				r := primary.ask("FAILOVER")
				if w.history.Println(primary, "FAILOVER", r); time.Now().After(deadline) {
					w.report(toolFails, "%v does not hand over to %v: %v", primary, next, r)
					return
				}
			}
		}
	})
	return nil
}

// follow lets a node replicate another server until the cutover.
func follow(w *world, s *server) func() {
	end := w.doubt(resynchronized, nil, 0)
	w.tell(s, "REPLICAOF", w.addServer(nil).host, clientPort)
	return func() {
		for _, node := range w.members() {
			w.tell(node, "REPLICAOF", "NO", "ONE")
		}
		cutOver := s.told
		w.operators.Go(func() {
			<-cutOver
			end()
		})
	}
}

// addDiskSpace is for a replica or site whose data has outgrown its volume. Such a server cannot refuse the data.
func (w *world) addDiskSpace() {
	w.history.Println("the volumes are enlarged")
	for _, s := range w.members() {
		w.must(exec.Command("mount", "-o", "remount,size="+itoa(8*tightDiskBytes), s.disk).Run())
	}
}

// addMemoryUnless waits for a condition. If a site says first that it has no memory for the writes of the others, the operator raises all limits.
func (w *world) addMemoryUnless(holds func() error) {
	if !w.has(exceptions[fullSite].in) || w.addedBytes.Load() > 0 {
		return
	}
	isFull := false
	_ = w.await(*patience, func() error { // the caller reports a condition that does not hold
		err := holds()
		if isFull = err != nil && slices.ContainsFunc(w.members(), (*server).refusesPeers); isFull {
			return nil
		}
		return err
	})
	if isFull {
		w.addedBytes.Store(int64(len(w.sites)-1) * w.memoryBytes())
		for _, s := range w.members() {
			w.tell(s, "CONFIG", "SET", "maxmemory", itoa(int(w.limitBytes())))
		}
	}
}

func (s *server) refusesPeers() bool {
	return strings.Contains(fmt.Sprint(s.ask("CRDT.STATUS").Value), "has reached max_memory")
}
