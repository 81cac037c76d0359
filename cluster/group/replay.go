package group

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// A Replayer is the part of a State that Replay needs.
type Replayer interface {
	Load(snapshot io.Reader) error
	Apply(Batch) error
}

// Replay does with a log what the start of a replica would, without Raft and without changing the log, and returns
// why that replica would stop. It applies the entries that are not known to be committed too, since each of them may
// yet be. A nil state only has the entries decoded.
func Replay(log Log, incarnation uint64, state Replayer) error {
	b, err := decodeBallot(log.Vote())
	if err != nil || b.incarnation != incarnation { // a start erases the log of an earlier one
		return cmp.Or(err, b.checkIncarnation(incarnation))
	}
	return Salvage(log, state)
}

// LastEntry returns the term and index of the last entry of a log, both 0 for an empty log.
func LastEntry(log Log) (term, index uint64, err error) {
	if _, index = log.Bounds(); index == 0 {
		return 0, 0, nil
	}
	e, err := readEntry(log, index)
	if e == nil {
		return 0, 0, cmp.Or(err, fmt.Errorf("entry %d is not in the log", index))
	}
	return e.Term, index, nil
}

// Salvage is Replay for a log of any incarnation: a log that the next start would erase still has an earlier state of
// its group.
func Salvage(log Log, state Replayer) error {
	at, body, err := openSnapshot(log)
	if err != nil {
		return err
	}
	if body != nil {
		defer body.Close()
	}
	if err := checkBeginning(log, at); err != nil {
		return err
	}
	if state != nil {
		if err := state.Load(body); err != nil {
			return fmt.Errorf("load the snapshot: %w", err)
		}
	}
	if body != nil {
		if e, err := readEntry(log, at.index); e == nil || e.Term != at.term { // a start empties such a log
			return err
		}
	}
	_, last := log.Bounds()
	for r := (referee{position: *at}); r.index < last; {
		if err := r.replayNext(log, state); err != nil {
			return fmt.Errorf("entry %d: %w", r.index, err)
		}
	}
	return nil
}

// replayNext advances the referee by one entry of the log.
func (r *referee) replayNext(log Log, state Replayer) error {
	r.index++
	e, err := readEntry(log, r.index)
	if e == nil {
		return cmp.Or(err, errors.New("it is not in the log"))
	}
	if e.Type != raft.LogCommand {
		return nil
	}
	switch c, p, err := decodeRecord(e.Data); {
	case err != nil:
		return err
	case c != nil:
		r.open()
	default:
		if b, verdict := r.judge(&p, state != nil); verdict == taken && state != nil {
			return state.Apply(b)
		}
	}
	return nil
}
