package journal

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"

	"hyperkv/persist/disk"
)

// A follower of a cluster has a state of the whole cluster only at the marks of its stream. So it notes a Time for each mark, beside
// those of its own clock. The cluster's users of that time lie in a file that belongs to the file of times.

// marksWaitingMax is how many marks may wait to be written. A follower that catches up passes many at once.
const marksWaitingMax = 1024

// usersBytesMax bounds what is read of a file of users.
const usersBytesMax = 256 << 20

type waitingMark struct {
	Time
	users []byte
}

// NoteMark says that all records so far make the state of the cluster with an ID at a Unix time. Nothing is recorded meanwhile. users is
// immutable, and nil if they are not known.
func (j *Journal) NoteMark(cluster string, millis int64, users []byte) {
	t := j.now()
	t.Millis, t.Mark, t.Cluster = millis, true, cluster
	select {
	case j.marks <- waitingMark{t, users}:
	default: // which costs a backup that second
	}
}

func (j *Journal) noteMark(m waitingMark) {
	k := &j.times
	if m.users != nil {
		if k.usersDigest == "" || !sameBytes(k.users, m.users) {
			k.users, k.usersDigest = m.users, fmt.Sprintf("%.16x", sha256.Sum256(m.users))
		}
		m.Users = k.usersDigest
	}
	j.noteTime(&m.Time)
}

// sameBytes is quick for the same immutable slice, and may miss an equal one.
func sameBytes(a, b []byte) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func usersPrefix(file int) string { return fmt.Sprintf("users-%09d-", file) }

// writeUsers comes before the line of a time.
func (j *Journal) writeUsers(t Time) error {
	k, name := &j.times, usersPrefix(t.File)+t.Users
	if t.Users == "" || name == k.usersName {
		return nil
	}
	err := disk.Replace(j.o.Disk, filepath.Join(j.o.Dir, FollowersFolder, name), k.users)
	if err == nil {
		k.usersName = name
	}
	return err
}

// removeUsers removes those of a file of times, among the names of the folder.
func (j *Journal) removeUsers(file int, names []string) {
	for _, name := range names {
		if strings.HasPrefix(name, usersPrefix(file)) {
			_ = j.o.Disk.Remove(filepath.Join(j.o.Dir, FollowersFolder, name)) // it is tried again with the file of times
		}
	}
}

// UsersAt returns the users of a mark that has some.
func UsersAt(d disk.Disk, dir string, t Time) ([]byte, error) {
	return disk.ReadStart(d, filepath.Join(dir, FollowersFolder, filepath.Base(usersPrefix(t.File)+t.Users)), usersBytesMax)
}
