package journal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"time"

	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// A Time says where the journal was at an instant. Records have no times; so a journal that is
// followed (see Hold) notes one at the beginning of each second, when it is opened, and when it
// ends. It takes no turn for that, and so a unit of several shards may be in some logs only: then
// it is the last of those, and was not acknowledged.
//
// Times are lines in files beside the holds, a CRC-32 and JSON each. All records before one have
// been written, though not synced.
type Time struct {
	Millis int64
	Position
	// Opened says that the logs went on from here: what earlier times have behind it was lost.
	Opened bool `json:",omitempty"`
	// File is the number of the file that has it.
	File int
	// Mark says that Millis is the time of a cluster, and Users is the digest of its users if those are known: see marks.go.
	Mark    bool   `json:",omitempty"`
	Users   string `json:",omitempty"`
	Cluster string `json:",omitempty"` // its ID
}

// Same says that two are one observation.
func (t Time) Same(other Time) bool {
	return t.Millis == other.Millis && t.File == other.File && t.Covers(other.Position) && other.Covers(t.Position)
}

// Covers says that p is in the same generation as another, and in no log before it.
func (p Position) Covers(other Position) bool {
	if p.Identity != other.Identity || p.Generation != other.Generation || len(p.Next) != len(other.Next) {
		return false
	}
	for i, lsn := range other.Next {
		if p.Next[i] < lsn {
			return false
		}
	}
	return true
}

const (
	// A file of times is ended at timesFileBytes, so that it can go when it has been read.
	timesFileBytes    = 64 << 10
	timesFileBytesMax = 1 << 20
)

func timesName(number int) string { return fmt.Sprintf("times-%09d.txt", number) }

// timesFiles are the numbers of the files of times among names that are in order.
func timesFiles(names []string) (numbers []int) {
	for _, name := range names {
		var number int
		if n, _ := fmt.Sscanf(name, "times-%d.txt", &number); n == 1 && name == timesName(number) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// timekeeper writes the times. Owned by the goroutine of keepTimes, and before and after that by
// who opens and closes the journal.
type timekeeper struct {
	opened *Time // until it is written
	file   disk.File
	number int
	size   int64
	failed bool // and it was logged

	// users are those of the last mark, and usersName is that of their last file.
	users                  []byte
	usersDigest, usersName string
}

// now is where the journal is.
func (j *Journal) now() Time {
	m := j.meta.Load()
	t := Time{Position: Position{Identity: m.Identity, Generation: m.last().Number}}
	for t.Next == nil || time.Now().Unix() != t.Millis/1000 { // until it is known to be of that second
		t.Millis = time.Now().UnixMilli()
		t.Next = wal.Moment(j.wals)
	}
	for i := range t.Next {
		t.Next[i]++
	}
	if ended := j.endedMillis.Load(); ended != 0 {
		t.Millis = ended
	}
	return t
}

// End says that nothing is recorded any more although the dataset goes on changing: the journal
// stands for no later time.
func (j *Journal) End() { j.endedMillis.Store(time.Now().UnixMilli()) }

// beginTimes notes where the logs go on, before anything is recorded.
func (j *Journal) beginTimes() {
	t := j.now()
	t.Opened = true
	j.times.opened = &t
	j.noteTime(nil)
}

// keepTimes notes a time at the beginning of each second.
func (j *Journal) keepTimes() {
	untilSecond := func() time.Duration { return time.Until(time.Now().Truncate(time.Second).Add(time.Second)) }
	for second := time.NewTimer(untilSecond()); ; {
		select {
		case <-j.stop:
			for len(j.marks) > 0 {
				j.noteMark(<-j.marks)
			}
			return
		case m := <-j.marks:
			j.noteMark(m)
		case <-second.C:
			j.noteTime(new(j.now()))
			second.Reset(untilSecond())
		}
	}
}

// noteTime writes a time down if anybody follows, and removes those that nobody needs. Whatever
// fails here costs a backup some seconds, and the dataset nothing.
func (j *Journal) noteTime(t *Time) {
	k := &j.times
	holds, names := j.holds()
	needed := math.MaxInt
	for _, h := range holds {
		needed = min(needed, h.TimesFile)
	}
	files := timesFiles(names)
	if len(holds) == 0 || k.size >= timesFileBytes || !slices.Contains(files, k.number) {
		k.close()
	}
	for i, number := range files {
		if k.number = max(k.number, number); number < needed && (len(holds) == 0 || i < len(files)-1) {
			j.removeUsers(number, names)
			_ = j.o.Disk.Remove(filepath.Join(j.o.Dir, FollowersFolder, timesName(number)))
		}
	}
	if len(holds) == 0 {
		return
	}
	var err error
	if k.opened != nil {
		// It is durable before any record that takes the place of one that was lost.
		if err = j.writeTime(*k.opened); err == nil {
			err = errors.Join(k.file.Sync(), j.o.Disk.SyncDir(filepath.Join(j.o.Dir, FollowersFolder)))
			k.opened = nil
		}
	}
	if err == nil && t != nil && !j.unlisted.Load() && j.Failed() == nil {
		for _, l := range j.logs {
			err = errors.Join(err, l.Write())
		}
		if err == nil {
			err = j.writeTime(*t)
		}
	}
	if err != nil && !k.failed {
		j.o.Log.Warn("times for backups cannot be written: these seconds cannot be restored", "err", err)
	}
	k.failed = err != nil
}

func (j *Journal) writeTime(t Time) (err error) {
	k := &j.times
	if k.file == nil {
		f, err := j.o.Disk.Create(filepath.Join(j.o.Dir, FollowersFolder, timesName(k.number+1)))
		if err != nil {
			return err
		}
		k.file, k.number = f, k.number+1
	}
	t.File = k.number
	if err := j.writeUsers(t); err != nil {
		return err
	}
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	line := fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(text), text)
	if _, err = k.file.WriteAt(line, k.size); err == nil {
		k.size += int64(len(line))
	}
	return err
}

func (k *timekeeper) close() {
	if k.file != nil {
		_ = k.file.Close() // nobody was promised anything
	}
	k.file, k.size = nil, 0
}

// Times are those of the journal in a folder from a file on, in their order, without those whose
// records were lost and written anew. Before a line that is damaged there are none.
func Times(d disk.Disk, dir string, fromFile int) (times []Time, err error) {
	files, err := listTimes(d, dir)
	for _, number := range files {
		if number >= fromFile && err == nil {
			times, err = readTimes(d, dir, number, times)
		}
	}
	return times, err
}

// LastTime is the last of them that is no mark, the zero Time if there is none.
func LastTime(d disk.Disk, dir string) (Time, error) { return lastTime(d, dir, false) }

// LastMark is LastTime for marks.
func LastMark(d disk.Disk, dir string) (Time, error) { return lastTime(d, dir, true) }

func lastTime(d disk.Disk, dir string, isMark bool) (Time, error) {
	files, err := listTimes(d, dir)
	for _, number := range slices.Backward(files) {
		if times, err := readTimes(d, dir, number, nil); err != nil {
			return Time{}, err
		} else if times = slices.DeleteFunc(times, func(t Time) bool { return t.Mark != isMark }); len(times) > 0 {
			return times[len(times)-1], nil
		}
	}
	return Time{}, err
}

func listTimes(d disk.Disk, dir string) ([]int, error) {
	names, err := d.List(filepath.Join(dir, FollowersFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return timesFiles(names), err
}

// readTimes adds those of a file.
func readTimes(d disk.Disk, dir string, number int, times []Time) ([]Time, error) {
	text, err := disk.ReadStart(d, filepath.Join(dir, FollowersFolder, timesName(number)), timesFileBytesMax)
	if errors.Is(err, fs.ErrNotExist) { // dropped meanwhile
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		line, whole := bytes.CutSuffix(line, []byte("\n"))
		if !whole {
			break
		}
		var t Time
		sum, line, _ := bytes.Cut(line, []byte(" "))
		if string(sum) != fmt.Sprintf("%08x", crc32.ChecksumIEEE(line)) || json.Unmarshal(line, &t) != nil {
			times = nil
			continue
		}
		if t.Opened {
			times = slices.DeleteFunc(times, func(earlier Time) bool {
				return earlier.Generation == t.Generation && !t.Covers(earlier.Position)
			})
		}
		if n := len(times); n > 0 && slices.Equal(times[n-1].Next, t.Next) {
			t.Next = times[n-1].Next // idle days take little memory
		}
		times = append(times, t)
	}
	return times, nil
}
