package replicated

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/config"
	"hyperkv/internal/rdb"
	"hyperkv/internal/shell"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// A founder whose data directory was that of a single server is the heir of the first topology. No group has a tenure
// while there is one:
//
//	recover in a scratch engine ─► Intake of all slots ─► the topology has no heir ─► set the files aside
//
// After a crash the topology says whether all of it is done again, or only the last step.

// inheritsAsSite reports whether a site waits for its heir's data. Meanwhile it has no links and records nothing, since it would send
// the Intake's FLUSHALL and old values to other sites. Then it goes on with the heir's ledger, or adopts the keys if there is none.
// Nodes of 0.6.0 record while the versions differ, and all nodes have to do alike.
func inheritsAsSite(t *topology.Topology) bool {
	return t.Heir != "" && t.Site.ID != 0 && !slices.ContainsFunc(t.Nodes, func(n topology.Node) bool { return n.Version != t.Nodes[0].Version })
}

// checkInheritance says why the data directory does not go with the first topology that the node adopts.
func (d *Dataset) checkInheritance(t *topology.Topology) error {
	switch self := t.Node(d.node.ID()); {
	case d.files.brings && (self == nil || !self.Brings):
		return topology.ErrBringsData
	case !d.files.brings && t.Heir == d.node.ID():
		return fmt.Errorf("%w, and it is gone from data_dir: put it back", t.Inheriting())
	}
	return nil
}

// inherit is for a node that brings data. It stops the node if it fails.
func (d *Dataset) inherit() {
	for d.node.Topology() == nil {
		if !node.Pause(d.ctx, intakeRetry, nil) {
			return
		}
	}
	var heir string // of the newest topology: the one on disk may be from before clients were served
	err := d.changeAtLast(func(t *topology.Topology) { heir = t.Heir })
	if err == nil && heir != "" {
		err = d.bringData()
	}
	if err == nil && datadir.HoldsData(d.o.Config.DataDir) {
		err = setAside(d.o.Config.DataDir)
	}
	switch {
	case err == nil && d.files.redis != nil:
		d.log.Info("the cluster has the data of the Redis: later starts ignore Redis' files")
	case err == nil:
		d.log.Info("the cluster has the data of the single server", "old_files", filepath.Join(d.o.Config.DataDir, datadir.BeforeCluster))
	case d.ctx.Err() == nil:
		host{d}.Fail(fmt.Errorf("the data of a single server in %s: %w", d.o.Config.DataDir, err))
	}
}

// changeAtLast is Change until that is confirmed, or the node stops.
func (d *Dataset) changeAtLast(change func(*topology.Topology)) error {
	for d.Change(d.ctx, func(t *topology.Topology) error { change(t); return nil }) != nil && node.Pause(d.ctx, intakeRetry, nil) {
	}
	return d.ctx.Err()
}

func (d *Dataset) bringData() error {
	d.log.Info("bringing the data of a single server into the cluster")
	site := 0
	if t := d.node.Topology(); inheritsAsSite(t) {
		if hasLedger, _ := durable.OfSite(d.o.Config.DataDir); hasLedger { // Play reports the error
			site = t.Site.ID
		}
	}
	e, settings, err := d.newScratchOfSite(site)
	if err != nil {
		return err
	}
	defer e.Close()
	data := durable.New(e, durable.Options{Config: settings, Log: d.log})
	defer data.Close()
	if d.files.redis != nil {
		if err := d.loadRedisFiles(e); err != nil {
			return err
		}
	} else if _, err := data.Play(d.ctx); err != nil {
		return fmt.Errorf("%w; \"hyperkv check %s\" says what is there", err, shell.QuoteAbs(d.o.Config.DataDir))
	}
	isCopy := site == 0 && e.IsSiteCopy.Load()
	if isCopy && d.node.Topology().Site.ID != 0 {
		if err := d.o.Config.RefusalOfSiteCopy(); err != nil {
			return err
		}
	}
	users, err := d.inheritedUsers(e)
	if err != nil {
		return err
	}
	in, err := d.beginIntake(d.ctx, AllSlots, true)
	for err != nil && err != errInherited && node.Pause(d.ctx, intakeRetry, nil) {
		in, err = d.beginIntake(d.ctx, AllSlots, true)
	}
	if err == errInherited {
		return nil
	}
	if err == nil {
		in.takesLedger = site != 0
		_, err = snapshot.Take(d.ctx, e, snapshot.Options{Native: true, Ledger: in.takesLedger, Reuse: true}, &blockLoader{to: in})
	}
	if err == nil {
		err = in.Loaded(d.ctx)
	}
	if err != nil {
		return err
	}
	return d.changeAtLast(func(t *topology.Topology) {
		if t.Heir != "" {
			if t.Heir = ""; isCopy && t.Site.ID == 0 {
				t.Site.Since = t.Epoch
			}
			d.sharing.enter(users, t) // with the topology that lets clients at the keys
			t.EndIntake(d.node.ID())
		}
	})
}

// errInherited says that the last change which the node has asked for before a crash has come about after all.
var errInherited = errors.New("the cluster has the data already")

// newScratch makes an engine of a single server, in which nothing expires.
func (d *Dataset) newScratch() (*engine.Engine, *config.Config, error) { return d.newScratchOfSite(0) }

func (d *Dataset) newScratchOfSite(site int) (*engine.Engine, *config.Config, error) {
	c, err := config.FromMap(map[string]string{"data_dir": d.o.Config.DataDir, "databases": strconv.Itoa(d.o.Config.Databases), "site_id": strconv.Itoa(site)})
	if err != nil {
		return nil, nil, err
	}
	e, err := engine.New(engine.Options{Config: c, Families: d.o.Families})
	if err == nil {
		e.Shards.ExpiryHeld.Add(1)
	}
	return e, c, err
}

// A blockLoader is an Intake as a snapshot.Sink. Safe for concurrent use.
type blockLoader struct {
	mu sync.Mutex
	to *Intake
}

func (l *blockLoader) Write(_ int, b snapshot.Block) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.to.Load(l.to.d.ctx, &rdb.Body{Reader: rdb.NewBytesReader(b.Bytes), Function: l.to.AddLibrary, Index: l.to.AddIndex})
}

// setAside moves the files of a single server to a folder that is a data directory by itself.
func setAside(dir string) error {
	aside := filepath.Join(dir, datadir.BeforeCluster)
	if err := (disk.OS{}).MakeDir(aside); err != nil {
		return err
	}
	for _, name := range []string{datadir.Backend, datadir.Snapshots, datadir.Journal, datadir.BackendName} {
		if err := datadir.MoveInto(dir, name, aside); err != nil {
			return err
		}
	}
	return errors.Join(disk.OS{}.SyncDir(aside), disk.OS{}.SyncDir(dir))
}
