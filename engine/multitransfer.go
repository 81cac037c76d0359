package engine

import (
	"bytes"
	"slices"

	"hyperkv/resp"
	"hyperkv/shard"
)

// A transaction, too, has its large collections copied ahead, as far as they are large before it begins.

// appendPassage appends the passage of a command that mayCopy.
func (e *Engine) appendPassage(passages []shard.Passage, c *Command, db int, args [][]byte) []shard.Passage {
	if !e.mayCopy(c, db, args) {
		return passages
	}
	p, _ := c.Passage(db, args)
	return append(passages, p)
}

// copyAhead copies collections ahead of their commands. The caller holds no turn, and calls end when the commands have run.
// A transfer waits for another of the same key, so each key is copied once, and all callers take the keys in one order.
func (e *Engine) copyAhead(passages []shard.Passage) (end func()) {
	slices.SortStableFunc(passages, func(a, b shard.Passage) int { return bytes.Compare(a.Key, b.Key) })
	var all []*shard.Transfer
	for _, p := range slices.CompactFunc(passages, func(a, b shard.Passage) bool { return bytes.Equal(a.Key, b.Key) }) {
		t := e.Shards.NewTransfer(p)
		t.Run(e.transfers.ending, e.giveWay())
		all = append(all, t)
		if len(all) == copiesAheadMax {
			break
		}
	}
	return func() {
		for _, t := range all {
			t.End()
		}
	}
}

// copiesAheadMax bounds the collections that are in memory twice for one transaction. A swap of two keys needs two.
const copiesAheadMax = 2

// hasLongPassages forgets the other passages. The transaction's turns are held.
func (m *multi) hasLongPassages(e *Engine) bool {
	m.passages = slices.DeleteFunc(m.passages, func(p shard.Passage) bool { return !e.Shards.IsLongNow(&p) })
	return len(m.passages) > 0
}

// copyBefore changes an execution that is about to be submitted, so that it first copies what is long by then.
func (t *execution) copyBefore(m *multi) {
	e, copies := t.session.engine, false
	t.txn.Body = func() {
		if copies = !t.pending.refused() && m.hasLongPassages(e) && e.transfers.begin(); !copies {
			t.runExclusive()
		}
	}
	t.txn.Done = func() {
		if !copies {
			t.settle()
			return
		}
		go func() {
			defer e.transfers.running.Done()
			defer t.settle()
			defer e.copyAhead(m.passages)()
			t.runLate()
		}()
	}
}

const errEndsInPause resp.Error = "ERR the server is shutting down"

// runLate runs a transaction that has passed the gate long ago.
func (t *execution) runLate() {
	var err error = errEndsInPause
	t.session.engine.runAfterCopy(t.txn.Shards, func(_ *shard.Call, refusal error) {
		if err = refusal; err == nil {
			t.runExclusive()
		}
	})
	if err != nil {
		var w resp.Writer
		w.Error(t.session.refuseExec(resp.Error(err.Error())))
		t.reply = w.Buf
	}
}
