package replicated

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/internal/shell"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// A Salvage reads the keys and libraries in the files of a node that does not run, and changes none of these files.
// It needs no storage backend, since the snapshots and the Raft log have everything.
//
// Groups are replayed one at a time, so a Salvage needs the memory of the largest group, and each group is replayed
// twice: by OpenSalvage to see which slots it has keys of, and by Write. A Salvage belongs to one goroutine.
type Salvage struct {
	// Node is the node's node_id.
	Node string
	// Gaps has every slot, as missing or as unconfirmed.
	Gaps Gaps
	// Damage says of each group that cannot be read why not. Such a group counts as one without a replica.
	Damage []error
	// Fields reports whether there are hashes whose fields expire.
	Fields bool

	topology *topology.Topology
	logs     *raftlog.Reader
	trial    *trial
	slots    map[int]slotSet // see salvagePlan
	// last is the copy that the trial has, of the group lastGroup; nil for none.
	last      *groupCopy
	lastGroup int
}

// OpenSalvage finds out what a node's data directory has. The caller keeps others from using the directory, and closes
// the Salvage.
func OpenSalvage(ctx context.Context, dataDir string, families []engine.Family) (_ *Salvage, err error) {
	f := &files{dir: filepath.Join(dataDir, datadir.Cluster)}
	if err := f.readIdentity(); err != nil {
		return nil, err
	}
	s := &Salvage{Node: f.identity.Node}
	if s.topology, err = f.readTopologyOfLogs(); err != nil {
		return nil, err
	}
	if err := s.topology.Inheriting(); err != nil {
		return nil, fmt.Errorf("%w: without its folder %s, the data directory of that node is the single server's again", err, datadir.Cluster)
	}
	if segments, _ := os.ReadDir(f.path(logFolder)); len(segments) == 0 {
		return nil, fmt.Errorf("the Raft log in %s is gone", f.path(logFolder))
	}
	if s.logs, err = raftlog.OpenReader(raftlog.Options{Disk: disk.Reading{}, Dir: f.path(logFolder), Identity: f.identity.Number}); err != nil {
		return nil, err
	}
	if s.trial, err = newTrial(s.topology.Rules, families); err != nil {
		s.logs.Close()
		return nil, err
	}
	if err := s.plan(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// plan reads every log that has entries, whether or not the topology lists the replica: a node that its cluster has
// removed keeps its logs.
func (s *Salvage) plan(ctx context.Context) error {
	summaries := map[int]*copySummary{}
	for number := range s.topology.Meta() {
		summaries[number] = nil
		c, err := s.copyOf(ctx, number)
		if c != nil {
			summaries[number], err = c.summarize()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			s.Damage = append(s.Damage, err)
		}
	}
	p := planOf(s.topology, summaries)
	s.slots, s.Gaps, s.Fields = p.slots, p.gaps, p.fields
	return nil
}

// copyOf replays a group, unless it was the last to be replayed. It returns nil for a group with an empty log.
func (s *Salvage) copyOf(ctx context.Context, number int) (*groupCopy, error) {
	if s.last != nil && s.lastGroup == number {
		return s.last, nil
	}
	log, err := s.logs.Log(uint16(s.topology.LogOf(number)))
	var index uint64
	if err == nil {
		_, index, err = group.LastEntry(log)
	}
	if err == nil && index == 0 {
		return nil, nil
	}
	if err == nil {
		s.lastGroup = number
		s.last, err = s.trial.replay(ctx, log, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", number, err)
	}
	return s.last, nil
}

// Write gives the libraries, the indexes and then all keys to a function, as pieces of the body of an RDB file with HyperKV's own
// types. Keys that have expired are among them.
func (s *Salvage) Write(ctx context.Context, write func(piece []byte) error) error {
	beside, err := entries(s.topology.Shared).keyless()
	if err == nil {
		beside.IsSiteCopy = s.topology.Site.IsCopy() || s.topology.Site.ID != 0
		err = write(beside.Block(true))
	}
	if err != nil {
		return err
	}
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(s.slots))) { // the last group is still loaded
		c, err := s.copyOf(ctx, number)
		if err == nil {
			err = c.write(ctx, s.slots[number], write)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Close frees the memory and the files of the Salvage.
func (s *Salvage) Close() {
	s.trial.engine.Close()
	s.logs.Close()
}

// refuseStandalone is why a node does not start in a directory that a standalone server has taken over. Only the
// operator knows which of the two datasets counts.
func refuseStandalone(dir string) error {
	aside := filepath.Join(dir, "standalone")
	move := "mkdir " + shell.QuoteAbs(aside) + " && mv"
	for _, name := range []string{datadir.Backend, datadir.BackendName, datadir.Journal, datadir.Snapshots} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			move += " " + shell.QuoteAbs(filepath.Join(dir, name))
		}
	}
	return fmt.Errorf("a standalone server has used it since this node stopped, and the cluster does not have that server's writes.\n"+
		"To start the node as it was, without those writes, run: %s %s\n"+
		"To bootstrap a new cluster from the standalone server's data, move %s away",
		move, shell.QuoteAbs(aside), shell.QuoteAbs(filepath.Join(dir, datadir.Cluster)))
}
