package raftlog

import (
	"errors"
	"io/fs"

	"hyperkv/persist/disk"
)

// What was written and not synced survives the process, but not the machine, and the log does not show
// that its end is missing. So a file says how it was left:
//
//	closed        all was synced
//	open BOOT     nothing is lost if the machine has not started since
//	(no file)     a sync has failed, or the store is new
const (
	bootFile     = "boot"
	bootClosed   = "closed"
	bootPrefix   = "open "
	bootBytesMax = 1 << 10
)

// readBoot says whether the store is known to have been opened before, and to have lost nothing since.
func (s *Store) readBoot() (begun, intact bool, err error) {
	text, err := disk.ReadStart(s.o.Disk, s.path(bootFile), bootBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return false, false, nil
	}
	return true, string(text) == bootClosed || s.o.Boot != "" && string(text) == bootPrefix+s.o.Boot, err
}

func (s *Store) writeBoot(text string) error {
	return disk.Replace(s.o.Disk, s.path(bootFile), []byte(text))
}

// forgetBoot needs no sync: after a loss of power the file would name another boot.
func (s *Store) forgetBoot() { _ = s.o.Disk.Remove(s.path(bootFile)) }
