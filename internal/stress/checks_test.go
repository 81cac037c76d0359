//go:build linux

package stress

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// agreement returns an error while replicas or sites have yet to catch up.
func (w *world) agreement() error {
	if w.has("replicated") {
		sent, err := w.servers[0].info("replication", "master_repl_offset")
		info := w.servers[1].ask("INFO", "replication").Text()
		if applied, _ := numberIn(info, "slave_repl_offset"); err != nil || applied < sent || !strings.Contains(info, "master_link_status:up") {
			return errors.Join(err, fmt.Errorf("the primary is at %d, and the replica says %q", sent, info))
		}
	}
	if w.has("followed") {
		if info := w.servers[3].ask("INFO", "replication").Text(); !strings.Contains(info, "master_link_status:up") {
			return fmt.Errorf("the follower says %q", info)
		}
		return w.tool("cluster", "stream", "wait", "--host", w.servers[0].host, "--port", clientPort)
	}
	if !w.has("sites") {
		return nil
	}
	if w.has(exceptions[blockingDigest].in) {
		defer w.disturb()()
	}
	digests := map[int]int64{}
	for _, s := range w.entrances() {
		r := s.ask("CRDT.DIGEST")
		if r.err != nil {
			return r.err
		}
		digests[s.site.number] = r.Int
	}
	for _, digest := range digests {
		if digest != digests[w.members()[0].site.number] {
			return fmt.Errorf("the sites have the digests %v", digests)
		}
	}
	return nil
}

// requireAgreement lets the operator enlarge disks that are too small for the data, if copies stay apart.
func (w *world) requireAgreement() bool {
	storedBytes := w.peakBytes()
	if w.has("sites") { // until a write is settled, the ledger has the name of its member too
		storedBytes *= 2
	}
	if w.has(exceptions[fullCopy].in) && storedBytes > tightDiskBytes/9 && w.await(*patience/4, w.agreement) != nil {
		w.addDiskSpace()
	}
	return w.require(copiesDiffer, w.agreement)
}

// checkData applies laws 1 and 2 to each dataset, and law 3 to each disk.
func (w *world) checkData() bool {
	if !w.requireAgreement() || !w.require(staysDown, onEach(w.entrances(), w.checkApplications)) {
		return false
	}
	if w.has("nodes !loss") { // reads show only the leaders' copies
		w.require(copiesDiffer, w.sites[0].copiesAgree)
	}
	w.require(diskExceeded, w.disksWithin(w.peakBytes()))
	return true
}

func (w *world) checkApplications(s *server) error {
	c := s.connect(w.ctx)
	defer c.close()
	for _, l := range w.workloads {
		if err := l.check(c); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return nil
}

// copiesAgree compares the nodes of a cluster in which each has a copy of everything.
func (cluster *site) copiesAgree() error {
	copies, err := numberIn(cluster.servers[0].ask("CLUSTER", "INFO").Text(), "cluster_replication_factor")
	if err != nil || int64(len(cluster.servers)) > copies {
		return err
	}
	first := cluster.servers[0].ask("DEBUG", "DIGEST")
	return onEach(cluster.servers[1:], func(s *server) error {
		if r := s.ask("DEBUG", "DIGEST"); r.err != nil || r.Text() != first.Text() {
			return fmt.Errorf("its digest is %v, and the first node's %v", r, first)
		}
		return nil
	})()
}

func (w *world) disksWithin(dataBytes int64) func() error {
	return onEach(w.members(), func(s *server) error {
		if used, most := s.diskBytes(), diskBytesMax(w.story, dataBytes); used > most {
			return fmt.Errorf("%d MiB of data take %d MiB of disk, and may take %d", dataBytes/mib, used/mib, most/mib)
		}
		return nil
	})
}

func (w *world) checkRestore() bool {
	backup := filepath.Join(w.dir, "disks", "backup")
	if w.require(toolFails, func() error { return w.tool("backup", w.entrances()[0].dataDir(), backup) }) {
		spare := w.addServer(nil)
		if err := w.tool("restore", backup, spare.dataDir()); err != nil {
			w.report(toolFails, "%v", err)
			return false
		}
		w.checkSpare(spare)
	}
	return true
}

func (w *world) checkExport() bool {
	file, spare := filepath.Join(w.dir, "disks", "export.rdb"), w.addServer(nil)
	export := func() error {
		return errors.Join(os.RemoveAll(file), w.tool("export", "--from", w.entrances()[0].address(), "-o", file))
	}
	if w.require(toolFails, export) && w.require(toolFails, func() error { return w.tool("import", file, "--to", spare.address()) }) {
		w.checkSpare(spare)
	}
	return true
}

func (w *world) checkSpare(spare *server) {
	w.require(staysDown, func() error { return w.checkApplications(spare) })
	spare.isLost.Store(true)
	spare.kill()
}

// checkCosts applies law 6. Background work only adds to a round, so the cheapest round counts.
func (w *world) checkCosts() bool {
	c := w.entrances()[0].connect(w.ctx)
	defer c.close()
	for _, l := range w.workloads {
		if l.probe == nil || len(l.items) == 0 {
			continue
		}
		// Each server may read an item a few times, in whole blocks, from its sockets and from its files.
		bytesMax := int64(len(w.members()) * (64*kib + 4*l.itemBytes))
		cpuMax := time.Duration(len(w.members())) * (3*time.Millisecond + time.Duration(20*l.itemBytes))
		next := 0
		err := w.await(*patience/4, func() error {
			const requests = 40
			began := time.Now()
			bytesBefore, cpuBefore := w.spent()
			for range requests {
				next += 7919
				c.do(l.probe(next % len(l.items))...) // the checks have judged the replies
			}
			bytes, cpu := w.spent()
			if cpu-cpuBefore > requests*cpuMax { // work in the background, as on a vector graph, goes on without requests too
				time.Sleep(time.Since(began))
				_, cpuLater := w.spent()
				cpuBefore += cpuLater - cpu
			}
			if bytes, cpu = (bytes-bytesBefore)/requests, (cpu-cpuBefore)/requests; bytes > bytesMax || cpu > cpuMax {
				return fmt.Errorf("%.40q reads %d KiB, and takes %v of CPU", l.probe(0), bytes/kib, cpu)
			}
			return nil
		})
		if err != nil {
			w.report(costly, "%v", err)
		}
	}
	return true
}

func (w *world) spent() (readBytes int64, cpu time.Duration) {
	for _, s := range w.members() {
		readBytes, cpu = readBytes+s.readBytes(), cpu+s.cpu()
	}
	return readBytes, cpu
}
