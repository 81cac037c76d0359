package replicated

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/engine/internal/values"
	"hyperkv/internal/effect"
	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/persist/disk"
	"hyperkv/shard"
)

// Strays are keys that a recovery has found in a group which does not own their slots. They are older or incomplete copies
// as a rule, but may be the only copies of some keys. So the group's leader takes these steps, again after any failure:
//
//  1. It writes the strays to an RDB file in its folder of the data directory, unless an earlier attempt has.
//  2. It deletes them. The group has no tenure and no scribes meanwhile, so other sites hear of no deletion.
//  3. It sets the fence that topology.Group.Tidy asks for, which also lifts the seal of a cancelled move.
//  4. It clears Tidy.

// tidyGroups takes these steps for the groups that this node leads.
func (d *Dataset) tidyGroups(t *topology.Topology) (err error) {
	for number, g := range t.Groups[:t.Meta()] {
		s := d.states[number]
		if l := s.lead.Load(); g.Tidy != 0 && l != nil {
			err = errors.Join(err, s.tidy(l, g.Tidy))
		}
	}
	return err
}

func (s *state) tidy(l *lead, epoch uint64) error {
	if err := s.dropStrays(l, epoch); err != nil {
		return fmt.Errorf("group %d: %w", s.group, err)
	}
	return s.node.Change(s.ctx, func(t *topology.Topology) error {
		if g := &t.Groups[s.group]; g.Tidy == epoch {
			g.Tidy = 0
		}
		return nil
	})
}

// dropStrays is steps 1 to 3.
func (s *state) dropStrays(l *lead, epoch uint64) error {
	s.departing.Lock() // a further recovery counts the keys before or afterwards
	defer s.departing.Unlock()
	t := s.topology.Load()
	if t.RecoveryPending() || s.group >= t.Meta() || t.Groups[s.group].Tidy != epoch {
		return topology.ErrRecovering
	}
	if s.currentFence().Epoch >= epoch {
		return l.commit(s.ctx)
	}
	table := t.Table()
	eachStrays := func(visit func([]place) error) error {
		return s.eachKeys(l, AllSlots[0], func(keys []place) error {
			return visit(slices.DeleteFunc(keys, func(at place) bool { return int(table[slot.Of([]byte(at.key))]) == s.group }))
		})
	}
	if err := s.saveStrays(l, s.files.path(fmt.Sprintf("recovered-%d-%d.rdb", epoch, s.group)), eachStrays); err != nil {
		return err
	}
	err := eachStrays(func(keys []place) error {
		if len(keys) == 0 {
			return nil
		}
		changes := make([]effect.Effect, len(keys))
		for i, at := range keys {
			changes[i] = effect.Effect{Database: at.database, Args: [][]byte{[]byte("DEL"), []byte(at.key)}}
		}
		return s.write(l, changes)
	})
	if err != nil {
		return err
	}
	return s.setFence(l, fence{Epoch: epoch})
}

// saveStrays leaves no file if there are none. It keeps an existing file, since some of the keys in that may be deleted.
func (s *state) saveStrays(l *lead, path string, eachStrays func(visit func([]place) error) error) error {
	if _, err := os.Stat(path); err == nil {
		return disk.OS{}.SyncDir(filepath.Dir(path))
	}
	file, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // unless it was renamed
	out, count := rdb.NewFileWriter(file, rdb.Version), 0
	err = eachStrays(func(keys []place) (err error) {
		keys = slices.DeleteFunc(keys, func(at place) bool { return at.database >= shard.LedgerFirst })
		for count += len(keys); len(keys) > 0 && err == nil; {
			var block []byte
			block, keys, err = s.encodeKeys(l, keys)
			err = cmp.Or(err, out.Block(block))
		}
		return err
	})
	if err == nil {
		err = cmp.Or(out.End(), file.Sync())
	}
	if err = errors.Join(err, file.Close()); err != nil || count == 0 {
		return err
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	s.log.Warn("a group had keys in slots that it does not own: they are saved to a file, and deleted", "group", s.group, "keys", count, "file", path)
	return disk.OS{}.SyncDir(filepath.Dir(path))
}

// encodeKeys returns the first keys as a piece of an RDB file, and the remaining keys.
func (s *state) encodeKeys(l *lead, keys []place) (block []byte, rest []place, err error) {
	lease, count := (&departure{state: s, as: l}).fetch(keys[:min(len(keys), fetchedKeys)])
	defer lease.End()
	w := rdb.NewPlainWriter(rdb.Version)
	err = s.asLeader(l, func(c *shard.Call) error {
		for ; count > 0 && w.Len() < parcelBytes; count, keys = count-1, keys[1:] {
			db, key, start := c.DBAt(keys[0].database), []byte(keys[0].key), w.Len()
			if e := db.Peek(key); e.Exists() {
				w.SelectDB(keys[0].database)
				if w.Key(key, e.Deadline()); !values.Write(w, e, db.OpenCollection(key, e), c.Limits(), c.Now, true) {
					w.Undo(start)
				}
			}
		}
		return nil
	})
	return w.Take(nil), keys, err
}

// countKeysBySlot is topology.Holdings.Keys.
func (s *state) countKeysBySlot(l *lead) (map[int]int, error) {
	inSlot := make([]int, slot.Count)
	err := s.scanKeys(l, AllSlots[0], func(_ int, key []byte) { inSlot[slot.Of(key)]++ }, func() error { return nil })
	counts := map[int]int{}
	for at, count := range inSlot {
		if count > 0 {
			counts[at] = count
		}
	}
	return counts, err
}

// isHeld reports whether a recovery keeps the group from serving. It needs mu.
func (s *state) isHeld(t *topology.Topology) bool {
	return s.group < t.Meta() && (t.Holds(s.group) || s.fence.Epoch < t.Groups[s.group].Tidy)
}

// beginsHold reports whether a topology brings a new reason for isHeld.
func beginsHold(old, t *topology.Topology, group int) bool {
	return group < min(old.Meta(), t.Meta()) && (t.Holds(group) && !old.Holds(group) || t.Groups[group].Tidy > old.Groups[group].Tidy)
}
