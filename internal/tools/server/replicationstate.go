package server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"hyperkv/cluster/replication"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

// A savedState is the state of replication that survives a restart. A clean stop leaves it in
// the data directory: the position of the dataset in a history, so that replicas, or this
// server as one, need not be sent everything again. In Redis it is a part of the RDB file.
//
//	stop   everything is durable, nothing happens any more ─► written, whole
//	start  read and deleted, durably ─► recovery ─► continued, if all the data is as it was
//
// So whoever finds it knows that no server that knows of it has used the directory since.
// Files is for the others.
type savedState struct {
	Version  int    `json:"version"`
	History  string `json:"history"`
	Position int64  `json:"position"`
	Database int    `json:"database"`
	// Files stands for all files in which the data is: their names, lengths, and when they
	// were changed last.
	Files string `json:"files"`
	// Data is Files without the folder of backups, which write their holds while no server runs too. 0.5.0 knows only Files.
	Data string `json:"data,omitempty"`
	// Cursor is that of a cluster's follower.
	Cursor string `json:"cursor,omitempty"`
}

const (
	savedStateName     = "replication.json"
	savedStateVersion  = 1
	savedStateBytesMax = 4 << 10
	historyLength      = 40
)

// fingerprint returns savedState.Files and savedState.Data for a directory.
func fingerprint(dir string) (files, data string, _ error) {
	sum, dataSum, backups := sha256.New(), sha256.New(), filepath.Join(dir, datadir.Journal, journal.FollowersFolder)
	for _, folder := range []string{datadir.Journal, datadir.Snapshots} {
		err := filepath.WalkDir(filepath.Join(dir, folder), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			info, err := e.Info()
			if errors.Is(err, fs.ErrNotExist) { // as a hold that is being replaced
				return nil
			} else if err != nil {
				return err
			}
			var to io.Writer = sum
			if filepath.Dir(path) != backups {
				to = io.MultiWriter(sum, dataSum)
			}
			name, err := filepath.Rel(dir, path)
			fmt.Fprintf(to, "%q %d %d\n", name, info.Size(), info.ModTime().UnixNano())
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil)), hex.EncodeToString(dataSum.Sum(nil)), nil
}

// takeSavedState takes what the last stop has left out of a data directory, before anything
// is changed there. It is nil if there is nothing, or nothing that can be relied on.
func takeSavedState(d disk.Disk, dir string) (*savedState, error) {
	name := filepath.Join(dir, savedStateName)
	text, err := disk.ReadStart(d, name, savedStateBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	// Whatever it is, it is out of date from now on.
	if removed := errors.Join(d.Remove(name), d.SyncDir(dir)); err == nil {
		err = removed
	}
	if err != nil {
		return nil, err
	}
	s := &savedState{}
	if err := json.Unmarshal(text, s); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if _, err := hex.DecodeString(s.History); err != nil || s.Version != savedStateVersion || len(s.History) != historyLength ||
		s.Position < 0 || s.Database < -1 {
		return nil, fmt.Errorf("%s: it says %+v", name, *s)
	}
	files, data, err := fingerprint(dir)
	if err == nil && files != s.Files && data != s.Data {
		err = fmt.Errorf("%s: the data was changed since the server has stopped", name)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// takeSavedState takes what belongs to the dataset that is about to be recovered. It is nil if
// that is not certain.
func (r *replicator) takeSavedState() *savedState {
	if !r.data.Keeps() {
		return nil
	}
	s, err := takeSavedState(disk.OS{}, r.config.DataDir)
	if err != nil {
		r.log.Warn("the place in the history of replication cannot be used: replicas get a snapshot", "err", err)
	}
	return s
}

// continueHistory goes on from the position of the dataset that was recovered. Nothing happens
// to that yet.
func (r *replicator) continueHistory(s *savedState) {
	switch {
	case s == nil:
		return
	case !r.data.Intact():
		r.log.Warn("the recovery did not find everything as it was left: replicas get a snapshot")
		return
	case s.Database >= int(r.engine.Params.Int("databases")):
		r.log.Warn("the stream of replication is in a database that there is not any more: replicas get a snapshot", "database", s.Database)
		return
	}
	_, _, follows := configuredPrimary(r.engine.Params)
	r.node.ContinueHistory(replication.HistoryPosition{History: s.History, Position: s.Position, Database: s.Database, Cursor: s.Cursor}, !follows)
	if now, ok := r.node.HistoryPosition(); ok {
		r.data.SetMarked(now) // what is on disk is what there is
	}
	r.log.Info("the history of replication goes on", "history", s.History, "position", s.Position)
}

// closeLog closes the log, and saves the state of replication, if what is on disk is the
// dataset that the state belongs to. Nothing happens any more.
func (r *replicator) closeLog() error {
	if r.engine.Durability() == nil || !r.data.Keeps() {
		return nil // it was still loading, or keeps nothing
	}
	now, ok := r.node.HistoryPosition()
	if d := r.node.Divergence(); d.Diverged() { // without its file, a partial resynchronization would hide it
		ok = r.saveDivergence(d) == nil && ok
	}
	logged, whole, err := r.data.CloseLog()
	if err != nil {
		return err
	}
	if !logged { // the last snapshot must be of this moment
		last, marked := r.data.Marked().(replication.HistoryPosition)
		whole = marked && last.History == now.History && last.Changed == now.Changed
		// A start with a storage backend loads no snapshot, and the fingerprint does not stand for the backend's files.
		whole = whole && r.engine.Storage() == nil
	}
	if !ok || !whole {
		return nil
	}
	if err := saveState(r.config.DataDir, now); err != nil {
		r.log.Warn("the place in the history of replication could not be kept: replicas will get a snapshot", "err", err)
	}
	return nil
}

// saveState writes what takeSavedState reads.
func saveState(dir string, p replication.HistoryPosition) error {
	files, data, err := fingerprint(dir)
	if err != nil {
		return err
	}
	text, err := json.Marshal(savedState{savedStateVersion, p.History, p.Position, p.Database, files, data, p.Cursor})
	if err != nil {
		return err
	}
	return disk.Replace(disk.OS{}, filepath.Join(dir, savedStateName), append(text, '\n'))
}

// awaitReplicas lets the replicas come to where the server stops, unless SHUTDOWN NOW was said.
// It leaves a quarter of the time for the connections of clients.
func (r *replicator) awaitReplicas(ctx context.Context) {
	r.node.Feed().Flush() // also for those who are not waited for
	if r.engine.StopsNow.Load() {
		return
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	r.node.Drain(ctx)
}
