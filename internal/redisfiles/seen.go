package redisfiles

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/internal/config"
	"hyperkv/internal/xxh3"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// Only a first start loads Redis' files. If Redis runs in the directory again, as between a rehearsal and the cutover, the
// directory has two datasets, and only the operator knows which one counts. So a start records a mark of each of Redis' files, and a
// later start is refused if a file has another mark. Marks are of contents, because copying changes the files' times.
//
// Without a record, as in the directory of an older release, a file counts as changed if it is newer than all of HyperKV's files.

// seenName is the record in the data directory: a JSON object with the mark of each file, by its path in the directory.
const seenName = "redis-files.json"

const (
	seenBytesMax = 1 << 20
	// markedBytes is how much of each end of a file its mark covers. An RDB file begins with its time and ends with its checksum, and an
	// AOF only grows.
	markedBytes = 4 << 10
)

// Admit refuses a start that has data of its own if Redis has written since, and otherwise records the marks. The data
// directory is locked, and the start has changed no data yet.
func Admit(c *config.Config, hasOwnData bool, log *slog.Logger) error {
	if c.Text(Setting) != "yes" {
		return nil
	}
	s := look(c)
	if hasOwnData {
		if err := s.requireUnchanged(); err != nil {
			return err
		}
	}
	if err := s.record(); err != nil { // as on a full disk, which must not keep the server down
		log.Warn("the state of Redis' files cannot be recorded", "err", err)
	}
	return nil
}

// seen is the state of Redis' files at a start.
type seen struct {
	dir      string
	marks    map[string]string
	recorded map[string]string // nil without a record
}

// look marks the files that the settings name.
func look(c *config.Config) seen {
	s := seen{dir: c.DataDir, marks: map[string]string{}}
	names := []string{c.Text("dbfilename"), c.Text("appendfilename")}
	parts, _ := disk.OS{}.List(filepath.Join(s.dir, c.Text("appenddirname"))) // as a rule there is no such folder
	for _, part := range parts {
		if strings.HasPrefix(part, c.Text("appendfilename")+".") {
			names = append(names, filepath.Join(c.Text("appenddirname"), part))
		}
	}
	for _, name := range names {
		if file, _ := findFile(filepath.Join(s.dir, name)); file != nil && !isExport(file.Path) {
			s.marks[name] = markOf(file)
		}
	}
	if text, err := disk.ReadStart(disk.Reading{}, filepath.Join(s.dir, seenName), seenBytesMax); err == nil && json.Unmarshal(text, &s.recorded) != nil {
		s.recorded = nil
	}
	return s
}

// markOf covers as much of a file as can be read.
func markOf(file *Source) string {
	var ends []byte
	if f, err := os.Open(file.Path); err == nil {
		defer f.Close()
		ends, _ = io.ReadAll(io.MultiReader(io.NewSectionReader(f, 0, markedBytes), io.NewSectionReader(f, max(file.Bytes-markedBytes, 0), markedBytes)))
	}
	return fmt.Sprintf("%d bytes, %016x", file.Bytes, xxh3.Hash(ends))
}

// isExport reports whether HyperKV has written an RDB file, for "hyperkv export" or "redis-cli --rdb".
func isExport(path string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(auxFields(path))), func(name string) bool { return strings.HasPrefix(name, "hyperkv-") })
}

func (s seen) requireUnchanged() error {
	for _, name := range slices.Sorted(maps.Keys(s.marks)) {
		path := filepath.Join(s.dir, name)
		if s.recorded[name] == s.marks[name] || s.recorded == nil && lastWritten(path, 0) <= ownLastWritten(s.dir) {
			continue
		}
		own, _ := disk.OS{}.List(s.dir) // the directory has just been read
		own = slices.DeleteFunc(own, func(name string) bool { return !slices.Contains(ownNames, name) })
		return fmt.Errorf("data_dir has two datasets: %s was written after HyperKV began its own data in %s\n"+
			"to serve Redis' data, move %[2]s out of the directory. To serve HyperKV's, move Redis' files away, or set %s to no",
			path, strings.Join(own, ", "), Setting)
	}
	return nil
}

// ownNames are the entries of a data directory that hold HyperKV's data.
var ownNames = []string{datadir.Journal, datadir.Snapshots, datadir.Backend, datadir.BackendName, datadir.Cluster, datadir.BeforeCluster}

func ownLastWritten(dir string) (nanos int64) {
	for _, name := range ownNames {
		nanos = max(nanos, lastWritten(filepath.Join(dir, name), 2))
	}
	return nanos
}

func (s seen) record() error {
	if len(s.marks) == 0 || maps.Equal(s.marks, s.recorded) {
		return nil
	}
	text, _ := json.MarshalIndent(s.marks, "", "\t") // texts cannot fail
	return disk.Replace(disk.OS{}, filepath.Join(s.dir, seenName), append(text, '\n'))
}
