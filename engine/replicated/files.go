package replicated

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/fileguard"
	"hyperkv/internal/origin"
	"hyperkv/internal/redisfiles"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// What a node keeps in its folder of the data directory, in the order in which they are made.
const (
	identityFile = datadir.NodeIdentity
	logFolder    = datadir.RaftLog
	topologyFile = datadir.Topology
	changesFile  = "topology-changes.json" // see topologyfile.go
	// memberFile is the last topologyFile in which the node was a member. Only a node that was removed has it.
	memberFile = "topology-as-member.json"
)

const (
	nodeNameBytesMax = 80
	// Segments of the log are a quarter of its budget, within these bounds.
	segmentBytesMin, segmentBytesMax = 1 << 20, 64 << 20
)

// files are these. Safe for concurrent use.
type files struct {
	dir      string
	claim    *datadir.Claim
	disk     *fileguard.Guard
	lost     atomic.Pointer[error] // about a file that another program has taken; nil as a rule
	identity identity
	keys     nodeKeys           // at the start
	known    *topology.Topology // at the start; nil for none
	brings   bool               // the data directory has the files of a single server, too
	redis    *redisfiles.Source // what the node brings instead; nil as a rule
	room     int                // the identity.Room that a new node has found at its start
	store    *raftlog.Store
	kept     keptTopology
	// account is that of the log's volume, nil until the node starts. grown says that the files have taken more of the volume.
	account atomic.Pointer[diskspace.Account]
	grown   chan struct{}
}

// An identity ties a data directory to a node and its cluster.
type identity struct {
	Node    string `json:"node_id"`
	Cluster string `json:"cluster_name"`
	Number  uint64 `json:"number,string"`
	// Room is how many shards the next start of a new node is to have; see restartForRoom.
	Room uint8 `json:"room,omitempty"`
}

func (i identity) id() string { return fmt.Sprintf("%s/%016x", i.Node, i.Number) }

// owner is the node's name in the mark of its backend: see datadir.Rebuildable.
func (i identity) owner() string { return i.Cluster + "/" + i.Node }

func openFiles(c *config.Config, snapshotBytes int64, log *slog.Logger) (f *files, err error) {
	f = &files{dir: filepath.Join(c.DataDir, datadir.Cluster), claim: datadir.NewClaim(datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: "serve"})}
	if len(c.NodeID) > nodeNameBytesMax || !utf8.ValidString(c.NodeID) || strings.ContainsFunc(c.NodeID, func(r rune) bool { return r <= ' ' || strings.ContainsRune("#,=", r) }) {
		return nil, config.Invalid(fmt.Errorf("node_id: in a cluster it has at most %d bytes, and no spaces, commas, # or =", nodeNameBytesMax))
	}
	if err := f.claim.Take(c.DataDir); err != nil {
		return nil, err
	}
	if why := f.claim.Unguarded(); why != nil {
		log.Warn("the file system has no locks: see to it that no other server uses this data directory", "data_dir", c.DataDir, "err", why)
	}
	f.disk, f.grown = f.newGuard(), make(chan struct{}, 1)
	f.disk.MakeRoom = f.drawReserve
	if err = cmp.Or(datadir.RequireComplete(c.DataDir), origin.RequireOwn(c.DataDir), f.disk.Adopt()); err == nil {
		err = f.identify(c)
	}
	if err == nil {
		err = f.findRedisFiles(c, log)
	}
	if err == nil {
		err = f.openKeys()
	}
	if err == nil {
		err = f.claim.GuardFolders(c.DataDir)
	}
	if err == nil {
		f.store, err = raftlog.Open(raftlog.Options{
			Disk: f.disk, Dir: f.path(logFolder), Identity: f.identity.Number, Boot: disk.Boot(f.dir), Log: log,
			Staged: c.AOFStaging != "no", StagingForced: c.AOFStaging == "yes", FreeBytes: f.freeBytes, Reserved: f.noteReserved,
			SegmentBytes: int(min(max(min(snapshotBytes, diskspace.Free(f.dir)/logDiskParts)/4, segmentBytesMin), segmentBytesMax)),
		})
	}
	if err != nil {
		f.claim.Release()
		return nil, fmt.Errorf("data_dir %s: %w", c.DataDir, err)
	}
	if err := origin.RecordNode(c.DataDir); err != nil {
		log.Warn("the folders cannot be marked as those of this data directory", "err", err)
	}
	return f, nil
}

// hasLog reports whether the folder of the Raft log has more than an empty volume has.
func (f *files) hasLog() bool {
	entries, _ := os.ReadDir(f.path(logFolder))
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !datadir.IsOrigin(e.Name()) && !datadir.OfFileSystem(e.Name()) })
}

func (f *files) path(name string) string { return filepath.Join(f.dir, name) }

// identify reads who the node is and what it knows of its cluster, or makes it a new one.
func (f *files) identify(c *config.Config) error {
	if datadir.RunsStandalone(c.DataDir) {
		return refuseStandalone(c.DataDir)
	}
	f.brings = datadir.HoldsData(c.DataDir)
	var err error
	if f.known, err = f.readTopology(); errors.Is(err, fs.ErrNotExist) {
		return f.begin(c)
	}
	if err == nil {
		err = f.readIdentity()
	}
	switch {
	case err != nil:
		return err
	case f.identity.Node != c.NodeID || f.identity.Cluster != c.ClusterName:
		return fmt.Errorf("it belongs to node %q of cluster %q, and node_id is %q and cluster_name %q", f.identity.Node, f.identity.Cluster, c.NodeID, c.ClusterName)
	case !f.hasLog():
		return errors.New("its Raft log is gone: empty the directory, and the node joins as a new one")
	}
	return nil
}

func (f *files) readIdentity() error {
	text, err := os.ReadFile(f.path(identityFile))
	if err == nil && json.Unmarshal(text, &f.identity) != nil {
		err = fmt.Errorf("%s is damaged", f.path(identityFile))
	}
	return err
}

// begin is for a node that knows no cluster. One may have counted it already, so it keeps its number.
func (f *files) begin(c *config.Config) error {
	if f.brings && datadir.HoldsData(filepath.Join(c.DataDir, datadir.BeforeCluster)) {
		return fmt.Errorf("its data is to be kept in the folder %s, which has older data: move that away", datadir.BeforeCluster)
	}
	if err := f.readIdentity(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !f.hasLog() {
		f.identity.Number = rand.Uint64()
	}
	f.identity.Node, f.identity.Cluster = c.NodeID, c.ClusterName
	f.room = min(int(f.identity.Room), slot.ShardsMax)
	return errors.Join(f.disk.MakeDir(f.dir), f.disk.MakeDir(f.path(logFolder)), f.keepIdentity(0))
}

// keepIdentity writes the identityFile, with a Room for the next start.
func (f *files) keepIdentity(room int) error {
	kept := f.identity
	kept.Room = uint8(room)
	text, _ := json.Marshal(kept) // numbers and texts cannot fail
	return disk.Replace(f.disk, f.path(identityFile), text)
}

// keep makes a topology the one that the next start knows.
func (f *files) keep(t *topology.Topology) error {
	if t == f.known {
		return nil
	}
	if t.Node(f.identity.id()) == nil {
		last, err := f.readTopologyOfLogs()
		if err == nil {
			err = disk.Replace(f.disk, f.path(memberFile), last.Encode())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a node can be removed before it has adopted any topology
			return err
		}
	}
	return f.writeTopology(t)
}

// readTopologyOfLogs returns the topology that says which groups and slots the node's logs are of. A node that was removed keeps
// its logs, and the topology that has told it to stop may have other log numbers, slots and libraries: see Topology.Farewell.
// The identity must have been read.
func (f *files) readTopologyOfLogs() (*topology.Topology, error) {
	t, err := f.readTopology()
	if err != nil || t.Node(f.identity.id()) != nil {
		return t, err
	}
	text, err := os.ReadFile(f.path(memberFile))
	if errors.Is(err, fs.ErrNotExist) { // the node ran an older version
		return t, nil
	} else if err != nil {
		return nil, err
	}
	return topology.Decode(text)
}

// sync makes the logs of all groups durable, since they are one.
func (f *files) sync() error { return f.store.Log(0).Sync() }

func (f *files) close() error {
	defer f.claim.Release()
	return f.store.Close()
}
