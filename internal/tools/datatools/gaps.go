package datatools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"hyperkv/engine/replicated"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// Gaps say how a copy of a cluster's data falls short of a full backup.
type Gaps = replicated.Gaps

// ErrPartial ends a command that has done its work with a part of a cluster's data, and has said which part.
var ErrPartial = errors.New("only a part of the cluster's data could be read")

// DescribeGaps says in a few lines what a partial backup lacks.
func DescribeGaps(backup string, g Gaps) string {
	text := backup + " is partial"
	if g.Missing != "" {
		text += "\n  missing slots: " + g.Missing + " (no replica could be read)"
	}
	if g.Unconfirmed != "" {
		text += "\n  unconfirmed slots: " + g.Unconfirmed + " (read from a replica without a leader, which may lack the latest writes)"
	}
	return text
}

// gapsFile has the Gaps of a single backup that is partial.
const (
	gapsFile         = "partial.json"
	gapsFileBytesMax = 1 << 20
)

// snapshotMarks are the files that tools keep among the snapshots.
var snapshotMarks = []string{datasetFile, gapsFile, datadir.StandaloneMark}

func markPartial(dir string, g Gaps) error {
	text, _ := json.Marshal(g) // texts cannot fail
	return disk.Replace(disk.OS{}, filepath.Join(dir, datadir.Snapshots, gapsFile), append(text, '\n'))
}

// ReadGaps returns the gaps of a data directory, and reports whether it was written as a partial backup.
func ReadGaps(dir string) (g Gaps, partial bool) {
	text, err := disk.ReadStart(disk.Reading{}, filepath.Join(dir, datadir.Snapshots, gapsFile), gapsFileBytesMax)
	if err != nil {
		return g, false
	}
	_ = json.Unmarshal(text, &g) // a damaged file still says that the backup is partial
	return g, true
}

func warnIfPartial(out io.Writer, dir string) {
	if g, partial := ReadGaps(dir); partial {
		fmt.Fprintln(out, "warning: "+DescribeGaps(dir, g))
	}
}
