package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"hyperkv/internal/diskspace"
	"hyperkv/persist/disk"
)

// What was written and not synced survives the process, but not the machine, and the log does not show
// that its end is missing. So a file says up to which LSN it was durable, and how it was left:
//
//	LSN closed      all was synced
//	LSN open BOOT   nothing is lost if Options.Boot is still the same
//	LSN staged BOOT the same, if the staging file is there too
//	(no file)       a sync has failed, or the store is new
//
// Release 0.5.0 reads no staging file here, and rightly takes "staged" for a loss of power.
const (
	bootFile         = "boot"
	bootClosed       = "closed"
	bootPrefix       = "open "
	bootStagedPrefix = "staged "
	bootBytesMax     = 1 << 10
)

// StagingFile is the name of the staging file. Release 0.5.0 would replay one of the usual name, and then not find its entries.
const StagingFile = "staged-entries"

// An ending is what is known of how the store was left.
type ending struct {
	begun   bool
	intact  bool   // nothing that was written is lost
	durable uint64 // an LSN that the log has reached
	// unstaged says that the last process had no staging file, so that any is older than the end of the log.
	unstaged bool
}

func (s *Store) readBoot() (ending, error) {
	text, err := disk.ReadStart(s.o.Disk, s.path(bootFile), bootBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return ending{}, nil
	}
	lsn, how, _ := strings.Cut(string(text), " ")
	durable, bad := strconv.ParseUint(lsn, 10, 64)
	wasKilled := s.o.Boot != "" && (how == bootPrefix+s.o.Boot || how == bootStagedPrefix+s.o.Boot && s.hasStagingFile())
	return ending{true, bad == nil && (how == bootClosed || wasKilled), durable, how == bootClosed || strings.HasPrefix(how, bootPrefix)}, err
}

func (s *Store) hasStagingFile() bool {
	start, err := disk.ReadStart(s.o.Disk, s.path(StagingFile), 1)
	return err == nil && len(start) > 0
}

// writeBoot lets the old file make room on a full disk. If the new one still finds none, the next start assumes a loss of power.
func (s *Store) writeBoot(how string) error {
	text := fmt.Appendf(nil, "%d %s", s.wal.Durable(), how)
	err := disk.Replace(s.o.Disk, s.path(bootFile), text)
	if !diskspace.LacksRoom(err) {
		return err
	}
	if err := s.o.Disk.Remove(s.path(bootFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err = disk.Replace(s.o.Disk, s.path(bootFile), text); diskspace.LacksRoom(err) {
		return s.o.Disk.SyncDir(s.o.Dir)
	}
	return err
}

// forgetBoot needs no sync: after a loss of power the file would name another boot, and so it does where the
// disk refuses this until it is mounted again.
func (s *Store) forgetBoot() { _ = s.o.Disk.Remove(s.path(bootFile)) }
