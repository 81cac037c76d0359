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
	w.digests.Add(1)
	defer w.digests.Add(1)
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

// requireAgreement lets the operator enlarge disks and memory that are too small for the data, if copies stay apart.
func (w *world) requireAgreement() bool {
	storedBytes := w.peakBytes()
	if w.has("sites") { // until a write is settled, the ledger has the name of its member too
		storedBytes *= 2
	}
	if w.has(exceptions[fullCopy].in) && storedBytes > tightDiskBytes/9 && w.await(*patience/4, w.agreement) != nil {
		w.addDiskSpace()
	}
	w.addMemoryUnless(w.agreement)
	return w.require(copiesDiffer, w.agreement)
}

// checkData applies laws 1 and 2 to each dataset, and law 3 to each disk.
func (w *world) checkData() bool {
	if !w.requireAgreement() || !w.requireApplications(w.entrances()...) {
		return false
	}
	if w.has("nodes !loss") { // reads show only the leaders' copies
		w.require(copiesDiffer, w.sites[0].copiesAgree)
	}
	w.require(diskExceeded, w.disksWithin(w.peakBytes()))
	return true
}

// requireApplications first gives the servers as long for their indexes as the ceiling of that known fault allows.
func (w *world) requireApplications(servers ...*server) bool {
	_ = w.await(time.Duration(indexBuild.ceiling(w)), onEach(servers, (*server).awaitsIndex)) // the checks report an index that is late
	return w.require(staysDown, onEach(servers, w.checkApplications))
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
		if used, most := s.diskBytes(), diskBytesMax(w.story, dataBytes)+w.heldDiskBytes(s); used > most {
			return fmt.Errorf("%d MiB of data take %d MiB of disk, and may take %d", dataBytes/mib, used/mib, most/mib)
		}
		return nil
	})
}

func (w *world) heldDiskBytes(s *server) int64 {
	if w.has(exceptions[heldLog].in) || w.has(exceptions[heldPages].in) {
		return s.heldDiskBytes.Load()
	}
	return 0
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

// checkExport requires that an export needs --skip-unsupported if it leaves something out, and only then.
func (w *world) checkExport() bool {
	file, spare := filepath.Join(w.dir, "disks", "export.rdb"), w.addServer(nil)
	from := w.entrances()[0]
	export := func() (err error) {
		if spare.incompleteKeys, err = w.unexportedKeys(from); err != nil {
			return err
		}
		args := []string{"export", "--from", from.address(), "-o", file}
		if err = errors.Join(os.RemoveAll(file), w.tool(args...)); len(spare.incompleteKeys) == 0 {
			return err
		}
		if err == nil || !strings.Contains(err.Error(), "--skip-unsupported") {
			return errors.Join(err, fmt.Errorf("export does not ask for --skip-unsupported, though it cannot keep all of %q", spare.incompleteKeys))
		}
		return w.tool(append(args, "--skip-unsupported")...)
	}
	if w.require(toolFails, export) && w.require(toolFails, func() error { return w.tool("import", file, "--to", spare.address()) }) {
		w.checkSpare(spare)
	}
	return true
}

func (w *world) unexportedKeys(s *server) (keys []string, _ error) {
	c := s.connect(w.ctx)
	defer c.close()
	for _, l := range w.workloads {
		if l.unexported != nil {
			some, err := l.unexported(c)
			if keys = append(keys, some...); err != nil {
				return nil, err
			}
		}
	}
	return keys, nil
}

func (w *world) checkSpare(spare *server) {
	w.requireApplications(spare)
	spare.isLost.Store(true)
	spare.kill()
}
