package datatools

import (
	"fmt"
	"path/filepath"

	"hyperkv/engine/durable"
	"hyperkv/internal/origin"
	"hyperkv/internal/quantity"
	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/journal"
)

// hasLeftovers reports whether the folder of the backend has any files, or is a link that leads nowhere.
func hasLeftovers(dir string) bool {
	folder := filepath.Join(dir, datadir.Backend)
	_, names, _ := datadir.BackendFiles(folder, "")
	return len(names) > 0 || datadir.RequireReachable(folder) != nil
}

// checkLeftovers reads the folder of the backend if no backend has the dataset. A repair writes the missing
// datadir.BackendName if the folder has the newest data of the directory.
func (c *checker) checkLeftovers() {
	if name, err := datadir.BackendOf(c.dir); name != "" || err != nil {
		return
	}
	u := durable.BackendUser{Dir: c.dir, Backend: backend.Memory}
	l, err := u.FindLeftovers()
	if err == nil {
		err = u.Refusal(l)
	}
	if err == nil {
		return
	}
	ofServer := l.Checkpoint != nil && l.Checkpoint.Groups == nil
	shared := origin.RequireOwnFolder(c.dir, datadir.Backend)
	switch newest := l.NewerThanSnapshots(c.dir) && c.logContinues(l) && origin.BackendMatches(c.dir, l.Backend); {
	case shared != nil && ofServer:
		err = shared
	case newest && c.repair:
		if err = datadir.SetBackend(c.dir, l.Backend); err == nil {
			c.say("%s was missing, and was written for the %s backend (%s)", c.folder(datadir.BackendName), l.Backend, quantity.Of(l.Checkpoint.Keys, "key"))
			return
		}
	case !newest && ofServer:
		err = fmt.Errorf("%s has a dataset in %s (%s), %s is missing, and the snapshots or the log may be newer, so --repair leaves it as it is.\n"+
			"  To use the snapshots and the log, move the files of the backend away. To use the backend, run: rm -f %s && echo %s > %s",
			c.folder(datadir.Backend), l.Backend, quantity.Of(l.Checkpoint.Keys, "key"), datadir.BackendName,
			shell.QuoteAbs(filepath.Join(c.folder(datadir.Backend), datadir.OriginName)), shell.Quote(fmt.Sprintf(`{"storage_backend":%q}`, l.Backend)), shell.QuoteAbs(c.folder(datadir.BackendName)))
	}
	c.unrepaired++
	c.say("a start with a storage_backend would be refused: %v", err)
}

// logContinues reports whether the directory has no log, or one that can be replayed from the checkpoint of the leftovers.
func (c *checker) logContinues(l durable.Leftovers) bool {
	o := c.journalOptions()
	if log, err := journal.After(o.Disk, o.Dir); err != nil || log == nil {
		return err == nil
	}
	b := durable.Basis{Checkpoint: l.Checkpoint}
	_, err := b.Journal(&o)
	if err == nil {
		_, err = journal.Replay(o)
	}
	return err == nil && l.Checkpoint.Position != nil
}
