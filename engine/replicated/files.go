package replicated

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// What a node keeps in its folder of the data directory, in the order in which they are made.
const (
	identityFile = "node.json"
	logFolder    = datadir.RaftLog
	topologyFile = datadir.Topology
)

const (
	nodeNameBytesMax = 80
	// Segments of the log are as large as what it grows by between two snapshots, within these bounds.
	segmentBytesMin, segmentBytesMax = 1 << 20, 64 << 20
)

// files are these. Safe for concurrent use.
type files struct {
	dir      string
	claim    *datadir.Claim
	identity identity
	known    *topology.Topology // at the start; nil for none
	brings   bool               // the data directory has the files of a single server, too
	store    *raftlog.Store
}

// An identity ties a data directory to a node and its cluster.
type identity struct {
	Node    string `json:"node_id"`
	Cluster string `json:"cluster_name"`
	Number  uint64 `json:"number,string"`
}

func (i identity) id() string { return fmt.Sprintf("%s/%016x", i.Node, i.Number) }

// owner is the node's name in the mark of its backend: see datadir.Rebuildable.
func (i identity) owner() string { return i.Cluster + "/" + i.Node }

func openFiles(c *config.Config, snapshotBytes int64, log *slog.Logger) (f *files, err error) {
	f = &files{dir: filepath.Join(c.DataDir, datadir.Cluster), claim: datadir.NewClaim(datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: "serve"})}
	if len(c.NodeID) > nodeNameBytesMax || !utf8.ValidString(c.NodeID) || strings.ContainsFunc(c.NodeID, func(r rune) bool { return r <= ' ' || strings.ContainsRune("#,=", r) }) {
		return nil, fmt.Errorf("node_id: in a cluster it has at most %d bytes, and no spaces, commas, # or =", nodeNameBytesMax)
	}
	if err := f.claim.Take(c.DataDir); err != nil {
		return nil, err
	}
	if err = datadir.RequireComplete(c.DataDir); err == nil {
		err = f.identify(c)
	}
	if err == nil {
		err = f.claim.GuardFolders(c.DataDir)
	}
	if err == nil {
		f.store, err = raftlog.Open(raftlog.Options{
			Disk: disk.OS{}, Dir: f.path(logFolder), Identity: f.identity.Number, Boot: disk.Boot(f.dir), Log: log,
			SegmentBytes: int(min(max(snapshotBytes, segmentBytesMin), segmentBytesMax)),
		})
	}
	if err != nil {
		f.claim.Release()
		return nil, fmt.Errorf("data_dir %s: %w", c.DataDir, err)
	}
	return f, nil
}

func (f *files) path(name string) string { return filepath.Join(f.dir, name) }

// identify reads who the node is and what it knows of its cluster, or makes it a new one.
func (f *files) identify(c *config.Config) error {
	f.brings = datadir.HoldsData(c.DataDir)
	text, err := os.ReadFile(f.path(topologyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return f.begin(c)
	}
	if err == nil {
		f.known, err = topology.Decode(text)
	}
	if err == nil {
		err = f.readIdentity()
	}
	switch segments, _ := os.ReadDir(f.path(logFolder)); {
	case err != nil:
		return err
	case f.identity.Node != c.NodeID || f.identity.Cluster != c.ClusterName:
		return fmt.Errorf("it belongs to node %q of cluster %q, and node_id is %q and cluster_name %q", f.identity.Node, f.identity.Cluster, c.NodeID, c.ClusterName)
	case len(segments) == 0:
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
	if segments, _ := os.ReadDir(f.path(logFolder)); len(segments) == 0 {
		f.identity.Number = rand.Uint64()
	}
	f.identity.Node, f.identity.Cluster = c.NodeID, c.ClusterName
	text, _ := json.Marshal(f.identity) // numbers and texts cannot fail
	return errors.Join(disk.OS{}.MakeDir(f.path(logFolder)), disk.Replace(disk.OS{}, f.path(identityFile), text))
}

// keep makes a topology the one that the next start knows.
func (f *files) keep(t *topology.Topology) error {
	if t == f.known {
		return nil
	}
	return disk.Replace(disk.OS{}, f.path(topologyFile), t.Encode())
}

// sync makes the logs of all groups durable, since they are one.
func (f *files) sync() error { return f.store.Log(0).Sync() }

func (f *files) close() error {
	defer f.claim.Release()
	return f.store.Close()
}
