package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hyperkv/persist/disk"
)

// FollowersFolder has the holds and the times, in a journal's folder. Nothing that a start needs is there.
const FollowersFolder = "followers"

// A Hold is a file by which another process follows a journal. While there is one, the journal
// notes times (see Time), and does not drop what the follower has yet to read. Both are bounded:
// the journal removes a hold that asks for more.
type Hold struct {
	// From is where the follower goes on. Without Next it is all that there is of the generation.
	From Position
	// TimesFile is the first file of times that it needs: see Time.File.
	TimesFile int
	// BytesMax is how much of the log is kept for the follower alone, and UntilMillis for how long.
	BytesMax    int64
	UntilMillis int64

	path string
}

func holdPath(dir, follower string) string {
	return filepath.Join(dir, FollowersFolder, "hold-"+follower+".json")
}

// Write makes it the hold of a follower on the journal in a folder.
func (h Hold) Write(d disk.Disk, dir, follower string) error {
	text, err := json.Marshal(h)
	if err == nil {
		err = d.MakeDir(filepath.Join(dir, FollowersFolder))
	}
	if err == nil {
		err = disk.Replace(d, holdPath(dir, follower), append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("ask the server to keep its log: %w", err)
	}
	return nil
}

// RemoveHold ends that of a follower, if it has one.
func RemoveHold(d disk.Disk, dir, follower string) error {
	if err := d.Remove(holdPath(dir, follower)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// holdBytesMax bounds the file of a hold.
const holdBytesMax = 1 << 20

// holds are those in force, and names all files beside them.
func (j *Journal) holds() (holds []Hold, names []string) {
	folder := filepath.Join(j.o.Dir, FollowersFolder)
	names, _ = j.o.Disk.List(folder) // as a rule it is not there
	for _, name := range names {
		if !strings.HasPrefix(name, "hold-") || !strings.HasSuffix(name, ".json") {
			continue
		}
		h := Hold{path: filepath.Join(folder, name)}
		text, err := disk.ReadStart(j.o.Disk, h.path, holdBytesMax)
		switch {
		case err != nil:
		case json.Unmarshal(text, &h) != nil:
			j.endHold(h, "its file is damaged")
		case h.UntilMillis < time.Now().UnixMilli():
			j.endHold(h, "it has not run for too long")
		default:
			holds = append(holds, h)
		}
	}
	return holds, names
}

func (j *Journal) endHold(h Hold, why string) {
	if j.o.Disk.Remove(h.path) == nil {
		j.o.Log.Warn("the log is no longer kept for a backup, whose next run copies everything", "reason", why, "file", h.path)
	}
}

// held is what may be dropped of that before a position, for the sake of the followers.
func (j *Journal) held(m *meta, wanted Position) Position {
	p := wanted
	p.Next = slices.Clone(wanted.Next)
	holds, _ := j.holds()
	for _, h := range holds {
		from := h.From
		if from.Identity != m.Identity || from.Generation > wanted.Generation {
			continue
		}
		if from.Generation != m.last().Number || len(from.Next) != len(j.logs) {
			from.Next = make([]uint64, len(j.logs))
		}
		var bytes int64
		if wanted.Generation == m.last().Number {
			for i, lsn := range wanted.Next {
				bytes += max(0, j.logs[i].BytesBefore(lsn)-j.logs[i].BytesBefore(from.Next[i]))
			}
		}
		if bytes > h.BytesMax {
			j.endHold(h, "more has been written since its last run than its --hold-log allows")
			continue
		}
		p.Generation = min(p.Generation, from.Generation)
		for i := range min(len(p.Next), len(from.Next)) {
			p.Next[i] = min(p.Next[i], from.Next[i])
		}
	}
	return p
}
