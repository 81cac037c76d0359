package datatools

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"hyperkv/engine/durable"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/quantity"
	"hyperkv/persist/datadir"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// readSnapshots reads every byte of every snapshot.
func (c *checker) readSnapshots() {
	dir := c.folder(datadir.Snapshots)
	all, damaged, err := snapshots.List(c.disk, dir)
	if err != nil {
		return // which a start does not survive either
	}
	for i := range all {
		m := &all[i]
		c.say("snapshot %d, of %s by %s: %s, %s, %s; %s", m.Number, time.UnixMilli(m.Created).UTC().Format("2006-01-02T15:04:05.000Z"), m.By,
			quantity.Of(uint64(m.Shards), "shard"), quantity.Of(m.Keys, "key"), quantity.Bytes(m.Bytes), logBehind((*journal.Position)(m.Journal)))
		var databases databaseCounter
		router := shard.StoredRouter(m.Shards, m.ByPartition)
		note := func(needed int, err error) error {
			databases.need(needed)
			return err
		}
		err := durable.ReadSnapshotInParts(c.disk, dir, m, func(index int) (func([]byte, int, int64) error, snapshots.LongVisitor) {
			visit := func(block []byte, keys int, _ int64) error {
				return note(snapshot.InspectBlock(block, keys, index, router))
			}
			return visit, func(block io.Reader, _ int64, keys int, _ int64) error {
				return note(snapshot.InspectLongBlock(block, keys, index, router))
			}
		})
		c.snapshotDatabases[m.Number] = databases.needed
		if err != nil {
			c.unloadable[m.Number] = err
			c.unrepaired++
			c.say("  %v", err)
		}
	}
	for _, err := range damaged {
		var damage *snapshots.DamageError
		if errors.As(err, &damage) {
			c.unloadable[snapshots.NumberOf(damage.Path)] = err
			c.unrepaired++
			c.say("snapshot %d cannot be read: %v", snapshots.NumberOf(damage.Path), err)
		}
	}
	unfinished, err := snapshots.Unfinished(c.disk, dir)
	for _, number := range snapshots.WithoutManifest(c.disk, dir) {
		c.say("snapshot %d is complete but for its manifest, and a start does not load it", number)
		unfinished = slices.DeleteFunc(unfinished, func(name string) bool { return snapshots.NumberOf(name) == number })
	}
	if err == nil && len(unfinished) > 0 {
		c.say("%s of a snapshot that was not completed: the next one removes what it has left", quantity.Of(uint64(len(unfinished)), "file"))
	}
}

// restoreManifest writes the lost manifest of a snapshot again.
func (c *checker) restoreManifest(m *snapshots.Manifest) {
	if !c.repair {
		c.unrepaired++
		c.say("snapshot %d has lost its manifest: --repair would write it again, and lose nothing", m.Number)
	} else if err := m.Write(c.disk, c.folder(datadir.Snapshots)); err != nil {
		c.unrepaired++
		c.say("the manifest of snapshot %d cannot be written: %v", m.Number, err)
	} else {
		c.say("snapshot %d had lost its manifest, which was written again", m.Number)
	}
}

// keepManifestIf undoes restoreManifest unless the directory starts: a repair that fails changes nothing.
func (c *checker) keepManifestIf(starts bool, m *snapshots.Manifest) {
	if c.repair && !starts && c.disk.Remove(filepath.Join(c.folder(datadir.Snapshots), m.FileNames()[0])) == nil {
		c.say("the manifest of snapshot %d was removed again, since a start would be refused in any case", m.Number)
	}
}

// logBehind says what of the log is repeated behind a snapshot.
func logBehind(p *journal.Position) string {
	switch {
	case p == nil:
		return "there was no log"
	case len(p.Next) == 0:
		return fmt.Sprintf("the log is repeated from generation %d on, which was yet to begin", p.Generation)
	}
	return "the log is repeated from " + positionText(p) + " on"
}

// detachSnapshot lets a snapshot be what a start begins with although the journal is gone that it
// names. Without that it would be refused for ever.
func (c *checker) detachSnapshot(m *snapshots.Manifest) {
	dir := c.folder(datadir.Journal)
	if _, err := journal.Replay(c.journalOptions()); err != nil {
		c.say("%s is incomplete: %v", dir, err)
		return
	}
	if !c.repair {
		c.say("%s is gone, and snapshot %d says that there was more in it: --repair would detach the snapshot, and lose what was there", dir, m.Number)
		return
	}
	detached := *m
	detached.Journal = nil
	if err := detached.Write(c.disk, c.folder(datadir.Snapshots)); err != nil {
		c.say("snapshot %d cannot be detached: %v", m.Number, err)
		return
	}
	c.rewritten = true
	c.say("%s is gone: snapshot %d was detached from it, and what was recorded behind it is lost", dir, m.Number)
}

// removeDamagedSnapshots removes the snapshots that cannot be read: a start does without them.
func (c *checker) removeDamagedSnapshots() (removed bool) {
	for _, number := range slices.Sorted(maps.Keys(c.unloadable)) {
		var damage *snapshots.DamageError
		if !errors.As(c.unloadable[number], &damage) {
			continue // nothing is known to be wrong with it
		}
		if err := snapshots.Remove(c.disk, c.folder(datadir.Snapshots), number); err != nil {
			c.say("%v", err)
			continue
		}
		c.say("snapshot %d was removed: it cannot be read, and a start does without it", number)
		delete(c.unloadable, number)
		c.unrepaired--
		removed = true
	}
	return removed
}
