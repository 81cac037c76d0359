package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// Files that are deleted while a journal is open still take writes and syncs, and no start finds them. The owner of a
// journal calls DeletedFile regularly, and replaces a journal that has lost a file:
//
//  1. Abandon closes the old journal.
//  2. RestoreMeta gives the folder its list of generations again.
//  3. Begin and Enlist begin the next generation behind a new snapshot.
//  4. DropEarlier removes what is left of the old generations.

// noteEarlierSegments remembers the segments of the generations before the one in use, which no wal.Log has open.
func (j *Journal) noteEarlierSegments(m *meta) {
	j.earlierSegments = map[int][]string{}
	for _, g := range m.Generations[:len(m.Generations)-1] {
		names, _ := j.o.Disk.List(j.folder(g)) // a generation that is not replayed may be gone
		j.earlierSegments[g.Number] = slices.DeleteFunc(names, func(name string) bool { return !wal.IsSegment(name) })
	}
}

// DeletedFile returns the path of a file of the journal that somebody else has deleted, "" as a rule.
func (j *Journal) DeletedFile() string {
	j.dropping.Lock()
	defer j.dropping.Unlock()
	if path := disk.FirstMissing(j.o.Disk, j.o.Dir, metaName); path != "" {
		return path
	}
	m := j.meta.Load()
	for _, g := range m.Generations[:len(m.Generations)-1] {
		if path := disk.FirstMissing(j.o.Disk, j.folder(g), j.earlierSegments[g.Number]...); path != "" {
			return path
		}
	}
	var names []string
	if len(j.logs) > 1 {
		names = append(names, momentsName)
	}
	if j.heads.advancing() {
		names = append(names, headsName)
	}
	for _, l := range j.logs {
		names = l.AppendFileNames(names)
	}
	if c := j.commits.log.Load(); c != nil { // whose earlier segments may be dropped at any moment
		segments := c.AppendFileNames(nil)
		names = append(names, segments[len(segments)-1])
	}
	path := disk.FirstMissing(j.o.Disk, j.folder(m.last()), names...)
	if path == "" && errors.Is(j.Failed(), fs.ErrNotExist) { // such as a spare segment
		return j.folder(m.last())
	}
	return path
}

// Abandon is Close for a journal that has lost a file. It writes nothing, because its folder may be another one by now.
func (j *Journal) Abandon() {
	j.halt()
	j.times.close()
	j.closeMoments()
	for _, l := range j.logs {
		l.Abandon()
	}
	if c := j.commits.log.Load(); c != nil {
		c.Abandon()
	}
}

// RestoreMeta writes the MetaName of an abandoned journal if that file is gone.
func (j *Journal) RestoreMeta() error {
	if err := j.o.Disk.MakeDir(j.o.Dir); err != nil {
		return fmt.Errorf("open the journal: %w", err)
	}
	m := j.meta.Load()
	if disk.FirstMissing(j.o.Disk, j.o.Dir, metaName) == "" {
		found, err := readMeta(j.o.Disk, j.o.Dir)
		if err != nil {
			return err
		}
		if found.Identity != m.Identity {
			return fmt.Errorf("%s has been replaced by that of another journal", filepath.Join(j.o.Dir, metaName))
		}
		if found.next() >= m.next() { // and not an older copy, which would give out the number of a generation twice
			return nil
		}
	}
	return m.write(j.o.Disk, j.o.Dir)
}

// DropEarlier deletes the generations before the one in use, whatever a Hold or an older snapshot needs of them.
func (j *Journal) DropEarlier() error {
	j.dropping.Lock()
	defer j.dropping.Unlock()
	m := j.meta.Load()
	m, err := m.dropBefore(j.o.Disk, j.o.Dir, m.last().Number)
	j.meta.Store(m)
	return err
}

// EmptyClosed comes before DropClosed on a disk that has no room for another MetaName. It removes the files of the
// generations before a position, which stay listed. No start reads them.
func EmptyClosed(d disk.Disk, dir string, p Position) error {
	m, err := readMeta(d, dir)
	if err != nil || m.Identity != p.Identity {
		return err
	}
	return m.without(p.Generation).removeOld(d, dir)
}
