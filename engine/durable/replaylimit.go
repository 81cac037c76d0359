package durable

import (
	"errors"
	"fmt"

	"hyperkv/engine/tiering"
	"hyperkv/internal/diskspace"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/shard"
)

// A few bytes of log can change a large stored value, which then cannot leave memory until an anchored checkpoint has
// taken the change. So under a memory limit, checkpoints are anchored in the middle of the replay:
//
//  1. The journal is opened without being played. That makes its records and the ends of its replay durable, so every
//     later start replays the same units. If there are no units, the start is done.
//  2. The open journal, which records nothing yet, is replayed with a journal.Cursor. Each checkpoint stores the position
//     of that cursor. A start after another crash loads such a checkpoint, and replays the rest.
//  3. The ordinary anchor takes over, and a checkpoint of the whole dataset is asked for. Only that drops the log.
//
// A backend that is being filled needs none of this, because a start builds on nothing that it has.

// replayCursor returns the cursor for openWithinLimit, or nil if that is not needed or not possible.
func (d *Data) replayCursor(options journal.Options) *journal.Cursor {
	if !d.backend.Resumed() || d.engine.Params.Int("maxmemory") == 0 {
		return nil
	}
	cursor, _ := journal.NewCursor(options) // opening the journal reports the error
	return cursor
}

// openWithinLimit is journal.Open by steps 1 and 2. It returns errNoRoomToOpen only if it has replayed nothing.
func (d *Data) openWithinLimit(options journal.Options, cursor *journal.Cursor) (*journal.Journal, journal.Recovery, error) {
	unplayed := options
	unplayed.Player, unplayed.Resumable = journal.IdlePlayer, true
	unplayed.Progress = func(int) error { return options.Progress(0) }
	j, found, err := journal.Open(unplayed)
	if diskspace.Exhausted(err) {
		return nil, found, errNoRoomToOpen
	} else if err != nil || found.Units == 0 {
		return j, found, err
	}
	d.backend.AnchorReplay(&replayAnchor{data: d, cursor: cursor, base: d.base})
	options.Disk, options.Cursor = disk.Reading{}, cursor
	played, err := journal.Replay(options)
	if err == nil && played.Units != found.Units {
		err = fmt.Errorf("%s has changed while it was replayed: it had %d units, and then %d", options.Dir, found.Units, played.Units)
	}
	if err != nil {
		return nil, found, errors.Join(err, j.Close())
	}
	found.Skipped = played.Skipped
	return j, found, nil
}

// A replayAnchor is the tiering.Anchor of step 2. It serves one checkpoint at a time.
type replayAnchor struct {
	data   *Data
	cursor *journal.Cursor
	base   uint64
	// position is that of the checkpoint that is being taken. The replay is paused there from Prepare to Cut.
	position *journal.Position
}

func (a *replayAnchor) Prepare() (err error) {
	if err = a.data.requireOwnFiles(); err == nil {
		a.position, err = a.cursor.Pause()
	}
	return err
}

func (a *replayAnchor) Cut(*shard.Call) tiering.Place {
	a.data.replayCheckpointed.Store(true)
	a.cursor.Resume() // the players still need the turns
	return tiering.Place{Position: a.position, Base: a.base}
}

// Secure has nothing to do, because step 1 has made the whole log durable.
func (*replayAnchor) Secure() error { return nil }

// Flushed drops nothing, because the replay is still reading the files.
func (*replayAnchor) Flushed(tiering.Place) {}
