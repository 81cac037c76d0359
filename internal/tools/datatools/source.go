package datatools

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"hyperkv/engine/snapshot"
	"hyperkv/internal/progress"
	"hyperkv/internal/tools/remote"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A Source is a data directory of which backups are made, with what Backup needs to ask its server.
type Source struct {
	Dir    string
	Who    remote.Login
	Secure func(address string) (*tls.Config, error)
	Meter  *progress.Meter
	At     Endpoint
	// Partial takes what can be had of a cluster whose groups lack leaders, or of a stopped node.
	Partial bool
}

// IsDataDir says whether there is data in a directory, or a server has said that it uses it.
func IsDataDir(dir string) bool {
	holder := datadir.ReadHolder(dir)
	return datadir.HoldsData(dir) || datadir.OfNode(dir) || holder != nil && holder.Command == "serve"
}

// A Server is that of a Source, as it was when it was asked.
type Server struct {
	holder *datadir.Holder // nil for a stopped node
	// Cluster says that it is a node, and Logged that it is not and has a log.
	Cluster, Logged bool
	// HasKeys says that a server which is Logged has keys.
	HasKeys bool
	// FollowsCluster says that it is the replica of a whole cluster. One whose link IsDown may not know that after a crash.
	FollowsCluster, IsDown bool
	// AwaitsFirstSync says that it is a replica without keys whose link has never been up.
	AwaitsFirstSync bool
}

// Take takes the directory, or else returns the server that uses it. For a Partial backup of a stopped node it does
// both: that Server gives a Snapshot of the node's files.
func (s *Source) Take(ctx context.Context) (*datadir.Lock, *Server, error) {
	l, holder, err := s.lockOrServer(ctx)
	if err == nil && holder == nil && datadir.OfNode(s.Dir) {
		return l, &Server{Cluster: true}, nil
	}
	if holder == nil {
		return l, nil, err
	}
	server, err := s.ask(ctx, holder)
	return nil, server, err
}

// Server returns the server, and never keeps one from starting.
func (s *Source) Server(ctx context.Context) (*Server, error) {
	holder := datadir.ReadHolder(s.Dir)
	if holder == nil || len(holder.Addresses) == 0 {
		return nil, fmt.Errorf("no server uses %s", s.Dir)
	}
	holder, err := s.At.reach(s.Dir, holder)
	if err != nil {
		return nil, err
	}
	return s.ask(ctx, holder)
}

// lockOrServer takes the directory, or else returns the server that uses it, as it is reached.
func (s *Source) lockOrServer(ctx context.Context) (*datadir.Lock, *datadir.Holder, error) {
	l, holder, err := lockOrServer(ctx, s.Dir, s.Partial)
	if err != nil {
		return nil, nil, err
	}
	if holder, err = s.At.reach(s.Dir, holder); err != nil {
		l.Release()
		return nil, nil, err
	}
	return l, holder, nil
}

// ask waits while the server is loading.
func (s *Source) ask(ctx context.Context, holder *datadir.Holder) (*Server, error) {
	conn, err := connect(ctx, holder, s.Who, s.Secure)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for {
		info, err := remote.Ask(conn, "INFO", "cluster", "persistence", "keyspace", "replication")
		if err != nil {
			return nil, err
		}
		has := func(field string) bool { return strings.Contains(info.Text(), "\r\n"+field+"\r\n") }
		if cluster := has("cluster_enabled:1"); cluster || !has("loading:1") {
			logged, hasKeys := !cluster && has("aof_enabled:1"), strings.Contains(info.Text(), ":keys=")
			return &Server{holder: holder, Cluster: cluster, Logged: logged, HasKeys: logged && hasKeys,
				FollowsCluster: !cluster && has("master_is_cluster:1"), IsDown: has("master_link_status:down"),
				AwaitsFirstSync: !cluster && has("master_link_down_since_seconds:-1") && !hasKeys}, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// A Snapshot is one whose files are open, so that it stays when its server deletes it.
type Snapshot struct {
	snapshots.Manifest
	Open []disk.File // by shard
	Gaps Gaps
	// HasKeys is set by Check. Unlike Keys, it leaves out the CRDT metadata of a site.
	HasKeys bool
}

// Close lets go of it.
func (s *Snapshot) Close() {
	for _, f := range s.Open {
		_ = f.Close() // it was only read
	}
}

// Snapshot asks the server for a new one. That of a cluster is written to the folder scratch, and
// removed from there as soon as it is open.
func (s *Source) Snapshot(ctx context.Context, server *Server, scratch string) (*Snapshot, error) {
	if server.Cluster {
		return s.clusterSnapshot(ctx, server, scratch)
	}
	conn, err := connect(ctx, server.holder, s.Who, s.Secure)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	folder := filepath.Join(s.Dir, datadir.Snapshots)
	all, damaged, err := snapshots.List(disk.Reading{}, folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // one may go while it is read
		return nil, err
	}
	watchSave(s.Meter, folder, all)
	if err := save(ctx, conn); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		newest, err := openNewest(folder, snapshots.NewestNumber(all, damaged))
		if !errors.Is(err, fs.ErrNotExist) || attempt == newestAttempts {
			return newest, err
		}
	}
}

func (s *Source) clusterSnapshot(ctx context.Context, server *Server, scratch string) (*Snapshot, error) {
	defer os.RemoveAll(scratch)
	if err := os.RemoveAll(scratch); err != nil {
		return nil, err
	}
	gaps, err := s.saveNode(ctx, server.holder, scratch)
	if err != nil {
		return nil, err
	}
	newest, err := openNewest(scratch, 0)
	if err == nil {
		newest.Gaps = gaps
	}
	return newest, err
}

// openNewest opens the newest snapshot, which has to be newer than the one with the number before.
func openNewest(folder string, before uint64) (*Snapshot, error) {
	all, _, err := snapshots.List(disk.Reading{}, folder)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 || all[0].Number <= before {
		return nil, fmt.Errorf("the server has written a snapshot, and not to %s", folder)
	}
	s := &Snapshot{Manifest: all[0]}
	for _, file := range s.Files {
		f, err := disk.Reading{}.Open(filepath.Join(folder, file.Name))
		if err != nil {
			s.Close()
			return nil, err
		}
		s.Open = append(s.Open, f)
	}
	return s, nil
}

// Check reads all of it, and compares its checksums.
func (s *Snapshot) Check(ctx context.Context, meter *progress.Meter) error {
	meter.Begin("checking the snapshot", s.Bytes)
	for shard, f := range s.Open {
		d := meteredDisk{oneFile{file: f}, meter}
		err := snapshots.ReadInParts(d, datadir.Snapshots, &s.Manifest, shard, func(block []byte, _ int, _ int64) (err error) {
			if !s.HasKeys {
				s.HasKeys, err = snapshot.HasClientKey(block)
			}
			return cmp.Or(err, ctx.Err())
		}, func(block io.Reader, _ int64, _ int, _ int64) (err error) {
			if !s.HasKeys {
				s.HasKeys, err = snapshot.LongHasClientKey(block)
			}
			return cmp.Or(err, ctx.Err())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// oneFile is a disk on which each name leads to a file that stays open.
type oneFile struct {
	disk.Reading
	file disk.File
}

func (d oneFile) Open(string) (disk.File, error) { return staysOpen{d.file}, nil }

type staysOpen struct{ disk.File }

func (staysOpen) Close() error { return nil }

// Files are the names of all that holds data in a directory that was taken, with slashes.
func (s *Source) Files() (names []string, err error) {
	all, damaged, err := snapshots.List(disk.Reading{}, filepath.Join(s.Dir, datadir.Snapshots))
	if err = errors.Join(err, errors.Join(damaged...)); err != nil {
		return nil, err
	}
	inBackend, err := datadir.BackendOf(s.Dir)
	if err != nil {
		return nil, err
	}
	add := func(folder string, wanted func(name string) bool) error {
		return fs.WalkDir(os.DirFS(filepath.Join(s.Dir, folder)), ".", func(name string, e fs.DirEntry, err error) error {
			if name != "." && e != nil && e.IsDir() { // such as lost+found, or what a restore has moved aside
				return fs.SkipDir
			}
			if err == nil && !e.IsDir() && wanted(name) {
				names = append(names, folder+"/"+name)
			}
			return err
		})
	}
	for _, m := range all {
		err = errors.Join(err, add(datadir.Snapshots, func(name string) bool { return snapshots.NumberOf(name) == m.Number }))
	}
	if inBackend != "" {
		names = append(names, datadir.BackendName)
		err = errors.Join(err, walkBackend(filepath.Join(s.Dir, datadir.Backend), inBackend, func(path string, isDir bool) error {
			if !isDir {
				names = append(names, datadir.Backend+"/"+path)
			}
			return nil
		}))
	}
	_, logs, failed := journal.Files(disk.Reading{}, filepath.Join(s.Dir, datadir.Journal))
	for _, name := range logs {
		names = append(names, datadir.Journal+"/"+filepath.ToSlash(name))
	}
	return names, errors.Join(err, failed)
}

// Verify reads everything in a directory that was taken; what is wrong with it is shown on out. It returns a TakeCensus that
// does not verify the directory again.
func (s *Source) Verify(out io.Writer) (census func() (Census, error), err error) {
	start, err := verify(out, s.Meter, s.Dir)
	return func() (Census, error) { return censusOf(s.Meter, s.Dir, start) }, err
}
