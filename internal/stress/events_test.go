//go:build linux

package stress

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"hyperkv/internal/testkit"
)

// Under an outage a server need not answer. A story has at most one disaster, since two would destroy a majority.
// A followed cluster keeps its collector, and never gets room for more data than its follower has.
var events = []*entry{
	{name: "kill", traits: "outage", begin: keepDown, weight: 2},
	{name: "stop", traits: "outage", begin: stop, weight: 2},
	{name: "pause", traits: "outage", begin: pause},
	{name: "cut", traits: "outage", needs: "links", begin: cut},
	{name: "firewall", traits: "outage", needs: "nodes|sites", begin: firewall},
	{name: "slow-disk", traits: "outage", begin: slowDisk},
	{name: "full-disk", traits: "outage", needs: "volume memory|tight", begin: fullDisk, weight: 2},
	{name: "empty-volume", traits: "disaster", needs: "links !disaster", begin: emptyVolume},
	{name: "old-volume", traits: "disaster", needs: "sites !nodes !disaster", begin: oldVolume},
	{name: "exported-volume", traits: "disaster empty-volume", needs: "sites !nodes !disaster", begin: exportedVolume, weight: 0.5},
	{name: "standalone-volume", traits: "disaster empty-volume", needs: "sites !nodes !disaster", begin: standaloneVolume, weight: 0.5},
	{name: "forget-site", traits: "outage", needs: "sites !nodes", begin: forgetSite, weight: 0.5},
	{name: "mistype-site", traits: "outage", needs: "sites !nodes aof", begin: mistypeSite, weight: 0.5},
	{name: "loss", traits: "disaster outage", needs: "nodes|three-sites !disaster !followed", begin: loss},

	{name: "snapshot", begin: send("BGSAVE")},
	{name: "backup", begin: backup},
	{name: "flush", begin: flush},
	{name: "alter-index", needs: "indexed", begin: alterIndex},
	{name: "new-index", needs: "hash", begin: send("FT.CREATE", "everything", "SCHEMA", "id", "TAG")},
	{name: "upgrade", traits: "outage", needs: "!rocksdb !followed", begin: upgrade, weight: 0.5},
	{name: "add-site", needs: "sites", begin: addSite},
	{name: "pause-link", traits: "outage", needs: "sites", begin: pauseLink},
	{name: "unpeer", traits: "outage", needs: "sites", begin: unpeer},
	{name: "add-node", needs: "nodes !followed", begin: addNode},
	{name: "drain", needs: "nodes", begin: drain},
	{name: "transfer", needs: "nodes", begin: transfer},
	{name: "reshard", needs: "slots !1", begin: reshard},
	{name: "fewer-copies", needs: "nodes !disaster !followed", begin: fewerCopies, weight: 0.5},
	{name: "failover", needs: "replica !outage !disaster", begin: failover, weight: 3},
	{name: "follow", needs: "nodes !sites !followed", begin: follow, favours: "loss"},
}

func keepDown(_ *world, s *server) func() {
	s.kill()
	s.holds++
	return func() { s.holds-- }
}

// stop lets the server take its time, and starts it again when both the process and the event have ended.
func stop(_ *world, s *server) func() {
	if !s.isStopping {
		s.terminate()
	}
	s.holds++
	return func() { s.holds-- }
}

func pause(_ *world, s *server) func() {
	s.signal(syscall.SIGSTOP)
	return func() { s.signal(syscall.SIGCONT) }
}

func cut(w *world, s *server) func() {
	w.network.Drop("", []string{s.host}, w.otherHosts(s))
	return w.dropTo(s, "")
}

// firewall closes the ports for other servers. Connections that the server opens itself go on working.
func firewall(w *world, s *server) func() {
	return w.dropTo(s, "tcp dport { "+sitePort+", "+clusterPort+" }")
}

func (w *world) otherHosts(s *server) []string {
	return slices.DeleteFunc(hostsOf(w.servers), func(host string) bool { return host == s.host })
}

func (w *world) dropTo(s *server, which string) (end func()) {
	w.network.Drop(which, w.otherHosts(s), []string{s.host})
	w.cuts++
	return func() {
		if w.cuts--; w.cuts == 0 {
			w.network.Heal()
		}
	}
}

// slowDisk does not wait until strace is attached, since another event may end the server first.
func slowDisk(w *world, s *server) func() {
	p := s.process.Load()
	if p == nil {
		return nil
	}
	tracer := testkit.StartProcess(w.t, testkit.ProcessSpec{Program: testkit.Program(w.t, "strace"), Args: []string{"-f", "-p", itoa(p.PID),
		"-e", "signal=none", "-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=400ms"}})
	return func() { tracer.Kill() }
}

func fullDisk(w *world, s *server) func() {
	s.hadFullDisk = true
	filler, err := os.Create(filepath.Join(s.disk, "filler"))
	w.must(err)
	defer filler.Close()
	for block := make([]byte, mib); err == nil; {
		_, err = filler.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		w.must(err)
	}
	return func() { w.must(os.Remove(filler.Name())) }
}

func emptyVolume(w *world, s *server) func() {
	if w.has("replicated") {
		s = w.servers[1]
	}
	calm, release := w.disturb(), keepDown(w, s)
	w.must(os.RemoveAll(s.dataDir()))
	if w.has("sites") && !s.site.isCluster {
		w.doubt(unreplicated, s.site, w.restedAt)()
	}
	return func() {
		release()
		calm()
	}
}

func (s *server) oldBackup() string { return s.disk + "-old" }

func oldVolume(w *world, s *server) func() {
	end := emptyVolume(w, s)
	if err := w.tool("restore", s.oldBackup(), s.dataDir()); err != nil && !s.hadFullDisk {
		w.report(toolFails, "%v", err)
	}
	return end
}

// exportedVolume is an operator who starts a site on an old export, and after that on an empty volume.
func exportedVolume(w *world, s *server) func() {
	end := emptyVolume(w, s)
	if os.Mkdir(s.dataDir(), 0o700) == nil && w.tool("export", "-o", filepath.Join(s.dataDir(), "dump.rdb"), s.oldBackup()) == nil { // the disk may be full
		s.startBySlip(s.flags())
	}
	w.must(os.RemoveAll(s.dataDir()))
	return end
}

// standaloneVolume is an operator who makes a site's old backup standalone, starts the site on that, and then on an empty volume.
func standaloneVolume(w *world, s *server) func() {
	end := oldVolume(w, s)
	s.startBySlip(append(s.flagsWithoutSite(), "--site-id", "0", "--port", "7999")) // where no application writes
	s.startBySlip(s.flags())
	w.must(os.RemoveAll(s.dataDir()))
	return end
}

func (s *server) flagsWithoutSite() []string {
	flags := s.flags()
	at := slices.Index(flags, "--site-id")
	return slices.Delete(flags, at, at+4)
}

// forgetSite is an operator who once starts a site without its settings.
func forgetSite(w *world, s *server) func() {
	end := keepDown(w, s)
	s.startBySlip(s.flagsWithoutSite())
	return end
}

// mistypeSite is an operator who once starts a site with another site_id.
func mistypeSite(w *world, s *server) func() {
	end := keepDown(w, s)
	s.startBySlip(append(s.flags(), "--site-id", "9"))
	return end
}

// startBySlip runs the server for a moment, unless it refuses to start. The laws tell whether that has done harm.
func (s *server) startBySlip(flags []string) {
	if s.program != *binary { // the last release refuses nothing
		return
	}
	p := testkit.StartProcess(s.world.t, testkit.ProcessSpec{Under: s.enter, Program: s.program, Args: flags, Env: []string{}, CallerStops: true})
	_, _ = p.Wait(3 * time.Second) // either outcome is allowed
	s.world.history.Printf("a slip starts %v: %v %.300q", s, p.Kill(), p.Log())
}

// loss ends a server for good. The operator removes a lost site, and leaves a cluster to go on with one node fewer.
func loss(w *world, s *server) func() {
	if w.has("nodes") {
		s = w.nodeFor(s)
	} else {
		defer w.doubt(unreplicated, s.site, w.restedAt)()
	}
	s.isLost.Store(true)
	s.kill()
	return w.announcePeers
}
