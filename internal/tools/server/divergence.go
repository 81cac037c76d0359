package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
	"hyperkv/persist/disk"
)

// A savedDivergence lies in the data directory of a replica for as long as its dataset lacks writes of the primary.
// It is a file of its own, because unlike a savedState it has to outlive a crash: the primary may be gone by then.
type savedDivergence struct {
	Writes uint64 `json:"failed_writes"`
	Cause  string `json:"cause"`

	Unreadable bool `json:"unreadable,omitempty"`
}

const savedDivergenceName = "diverged.json"

// saveDivergence writes the file, or removes it if there is no divergence.
func (r *replicator) saveDivergence(d replication.Divergence) error {
	if r.data == nil || !r.data.Keeps() { // a node of a cluster follows nobody after a restart
		return nil
	}
	files, name := disk.OS{}, filepath.Join(r.config.DataDir, savedDivergenceName)
	if !d.Diverged() {
		if err := files.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return files.SyncDir(r.config.DataDir)
	}
	text, _ := json.Marshal(savedDivergence(d)) // a number and a text cannot fail
	return disk.Replace(files, name, append(text, '\n'))
}

// keepDivergence implements replication.Options.KeepDivergence.
func (r *replicator) keepDivergence(d replication.Divergence) {
	if err := r.saveDivergence(d); err != nil {
		r.log.Warn("the data directory does not say whether this replica has diverged", "err", err)
	}
}

// resumeDivergence takes up the divergence of the recovered dataset. It reports whether the dataset's history may go
// on, which it may not if a diverged replica starts as a primary.
func (r *replicator) resumeDivergence() (continues bool) {
	if !r.data.Keeps() {
		return true
	}
	text, err := disk.ReadStart(disk.OS{}, filepath.Join(r.config.DataDir, savedDivergenceName), savedStateBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return true
	}
	var saved savedDivergence
	if err != nil || json.Unmarshal(text, &saved) != nil || saved.Writes == 0 || saved.Cause == "" {
		saved = savedDivergence{Writes: 1, Cause: savedDivergenceName + " cannot be read"}
	}
	if _, _, follows := configuredPrimary(r.engine.Params); !follows {
		r.log.Error("a diverged replica starts as a primary: it lacks writes of its old primary", "failed_writes", saved.Writes, "cause", saved.Cause)
		r.keepDivergence(replication.Divergence{})
		return false
	}
	r.log.Error("this replica has diverged until its next full resynchronization", "failed_writes", saved.Writes, "cause", saved.Cause)
	r.node.ResumeDivergence(replication.Divergence(saved))
	return true
}

// exitOnFailedWrite implements replication.Options.Panic. No position is saved, so the next start asks for a snapshot.
func (r *replicator) exitOnFailedWrite(err error) {
	r.log.Error("stopping at once: a write of the primary cannot be applied, and propagation_error_behavior is "+
		r.engine.Params.String("propagation-error-behavior"), "err", err)
	os.Exit(1)
}

// notDiverged is a condition of readiness. It leaves out the cause, which may name keys.
func notDiverged(e *engine.Engine) error {
	if n := e.ReplicationState().FailedWrites; n > 0 {
		return fmt.Errorf("diverged: this replica could not apply %d of its primary's writes; INFO replication has the cause", n)
	}
	return nil
}
