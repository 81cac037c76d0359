package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"hyperkv/persist/disk"
)

// What was written and not synced survives the process, but not the machine, and the log does not show
// that its end is missing. So a file says up to which LSN it was durable, and how it was left:
//
//	LSN closed      all was synced
//	LSN open BOOT   nothing is lost if Options.Boot is still the same
//	(no file)       a sync has failed, or the store is new
const (
	bootFile     = "boot"
	bootClosed   = "closed"
	bootPrefix   = "open "
	bootBytesMax = 1 << 10
)

// An ending is what is known of how the store was left.
type ending struct {
	begun   bool
	intact  bool   // nothing that was written is lost
	durable uint64 // an LSN that the log has reached
}

func (s *Store) readBoot() (ending, error) {
	text, err := disk.ReadStart(s.o.Disk, s.path(bootFile), bootBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return ending{}, nil
	}
	lsn, how, _ := strings.Cut(string(text), " ")
	durable, bad := strconv.ParseUint(lsn, 10, 64)
	return ending{true, bad == nil && (how == bootClosed || s.o.Boot != "" && how == bootPrefix+s.o.Boot), durable}, err
}

func (s *Store) writeBoot(how string) error {
	return disk.Replace(s.o.Disk, s.path(bootFile), fmt.Appendf(nil, "%d %s", s.wal.Durable(), how))
}

// forgetBoot needs no sync: after a loss of power the file would name another boot, and so it does where the
// disk refuses this until it is mounted again.
func (s *Store) forgetBoot() { _ = s.o.Disk.Remove(s.path(bootFile)) }
