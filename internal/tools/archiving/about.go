package archiving

import (
	"encoding/json"
	"fmt"
	"time"

	"hyperkv/persist/archive"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// about is the About of an entry. The parts of a full backup are files of a data directory; those of
// an increment are named by the number of a log, and are its next records.
type about struct {
	// Snapshot is that of a full backup, whose manifest is not among the parts. It is nil for a
	// directory without a server.
	Snapshot *snapshots.Manifest `json:"snapshot,omitempty"`
	// Changes are the times of an increment at which the logs had grown.
	Changes []change `json:"changes,omitempty"`
}

// A change is a time at which the logs were found at a new position. At BeforeMillis they were still
// found at the one before.
type change struct {
	BeforeMillis int64    `json:"before"`
	Millis       int64    `json:"at"`
	Next         []uint64 `json:"next"`
	// Users is the name of the part that has those of a cluster, in this entry or an earlier one: see marks.go.
	Users string `json:"users,omitempty"`
}

func aboutOf(e *archive.Entry) (a about, err error) {
	if err := json.Unmarshal(e.About, &a); err != nil {
		return a, fmt.Errorf("an entry is not in a format that this HyperKV knows: %w", err)
	}
	return a, nil
}

// resume is the Resume of the catalog: where the last chain ends.
type resume struct {
	// Seen is the last time of the journal that was looked at; it may be before the snapshot.
	Seen journal.Time `json:"seen"`
	// At is where the chain ends, and Checksums are those of the records before it; none before the first increment.
	At        journal.Position `json:"at"`
	Checksums []uint32         `json:"checksums,omitempty"`
	// Users is that of the last change.
	Users string `json:"users,omitempty"`
	// Files stands for the names, sizes and times of a directory without a server; then nothing else is set.
	Files string `json:"files,omitempty"`
}

// second is a time as messages have it, and as --at takes it.
func second(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }
