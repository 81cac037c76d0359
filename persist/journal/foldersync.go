package journal

import (
	"sync"

	"hyperkv/persist/disk"
)

// A sharedFolderSyncs is the disk of the logs. All logs lie in one folder, and begin or drop segments at the same time. They
// share the syncs of that folder, which so takes one file descriptor however many logs there are. Safe for concurrent use.
type sharedFolderSyncs struct {
	disk.Disk
	running sync.Mutex // held during a sync

	mu   sync.Mutex  // guards next
	next *folderSync // the sync that has not begun yet, or nil
}

type folderSync struct {
	dir  string
	once sync.Once
	err  error
}

// SyncDir returns the outcome of a sync that has begun after the call.
func (d *sharedFolderSyncs) SyncDir(dir string) error {
	d.mu.Lock()
	if d.next == nil || d.next.dir != dir {
		d.next = &folderSync{dir: dir}
	}
	s := d.next
	d.mu.Unlock()
	s.once.Do(func() {
		d.running.Lock()
		defer d.running.Unlock()
		d.mu.Lock()
		d.next = nil
		d.mu.Unlock()
		s.err = d.Disk.SyncDir(dir)
	})
	return s.err
}
