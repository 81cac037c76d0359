package engine

import (
	"bytes"
	"runtime"
	"slices"
	"sync"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A command that takes a large collection to another shard or database waits until most of it has
// been copied there; see shard.Transfer. Its client waits, as it would for the command, and nobody
// else does. For MULTI see below. In a script, the command copies it all.
//
//  1. Such a command joins the burst as one on several shards. Most values are short, and it runs there like any other.
//  2. At a large collection the burst stops, and its rest is posted as one batch. The session's later commands wait for the batch.
//  3. The batch stops there too, and frees its shards. A goroutine makes the copy, and continues the batch.

// transfers are those under way. Safe for concurrent use.
type transfers struct {
	mu      sync.Mutex
	ended   bool          // guarded by mu
	ending  chan struct{} // closed with it
	running sync.WaitGroup
}

// begin says whether another may begin.
func (t *transfers) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended {
		t.running.Add(1)
	}
	return !t.ended
}

// EndTransfers has the commands that wait for a copy run at once, and returns when they have. A
// server that ends calls it before what has changed is kept for good. Those that come later do
// without. It also stops the work of Background, and waits for that work.
func (e *Engine) EndTransfers() {
	t := &e.transfers
	t.mu.Lock()
	if !t.ended {
		t.ended = true
		close(t.ending)
	}
	t.mu.Unlock()
	t.running.Wait()
}

// pausePoll is how often a command that is ready looks whether CLIENT PAUSE is over.
const pausePoll = 5 * time.Millisecond

const (
	// wayAfter is for how long a copy has a processor before others have it for as long, if there
	// are commands, but at most for wayMax.
	wayAfter, wayMax = time.Millisecond, 5 * time.Millisecond
)

// giveWay returns what a copy is to call between two slices.
func (e *Engine) giveWay() (rest func()) {
	begun, calls := clock.Monotonic(), e.Activity()
	return func() {
		worked := time.Duration(clock.Monotonic() - begun)
		if worked < wayAfter {
			runtime.Gosched()
			return
		}
		if now := e.Activity(); now != calls {
			calls = now
			time.Sleep(min(worked, wayMax))
		}
		begun = clock.Monotonic()
	}
}

// mayCopy reports whether a command takes a value to where a collection would have to be copied.
func (e *Engine) mayCopy(c *Command, db int, args [][]byte) bool {
	if !c.Is(travels) {
		return false
	}
	p, ok := c.Passage(db, args)
	return ok && e.Shards.NeedsCopy(&p)
}

// needsCopyAhead reports whether a command that travels has a large collection to copy. The turns of its shards are held.
func (m *item) needsCopyAhead(e *Engine) bool {
	p, ok := m.command.Passage(m.db, m.args)
	return ok && e.Shards.NeedsCopy(&p) && e.Shards.IsLongNow(&p)
}

// copyState is how far the next command of a batch is with its copy.
type copyState uint8

const (
	noCopy   copyState = iota
	copyDue            // the batch has stopped, and counts among the transfers that are running
	copyMade           // the command runs now, and copies what is missing
)

// stopsForCopy reports whether the next command of the batch, which travels, is to wait for a copy.
func (t *batch) stopsForCopy() bool {
	e := t.session.engine
	stops := t.copying == noCopy && t.commands[t.ran].needsCopyAhead(e) && e.transfers.begin()
	if t.copying = noCopy; stops {
		t.copying = copyDue
	}
	return stops
}

// finishOrCopy follows the transaction of a batch. If the server ends while nothing may be changed there is no reply, as for all
// that a pause holds.
func (t *batch) finishOrCopy(l *Loop) {
	if t.copying != copyDue {
		l.complete(&t.pending)
		return
	}
	go func() {
		for t.copying == copyDue {
			if !t.runAfterCopy(l.engine) {
				return
			}
		}
		l.complete(&t.pending)
	}()
}

// runAfterCopy makes the copy that is due, and runs the batch up to the next one. Only commands that travel follow one that does,
// so a refusal of changes holds for all of them.
func (t *batch) runAfterCopy(e *Engine) (ran bool) {
	defer e.transfers.running.Done()
	next := &t.commands[t.ran]
	p, _ := next.command.Passage(next.db, next.args)
	defer e.copyAhead([]shard.Passage{p})()
	t.copying = copyMade
	return e.runAfterCopy(t.txn.Shards, func(call *shard.Call, refusal error) {
		if refusal != nil {
			t.failRest(refusal)
			return
		}
		if t.run(call, t.ran+1); t.session.Killed() { // whoever has killed the client counts on no further write
			t.failRest(errClientKilled)
		}
		t.runUpToCopy(call)
	})
}

// runAfterCopy calls run under the turns of some shards, for a write that has passed the gate long ago. It waits for the end of a
// pause, and tells run why changes are refused by now. It reports false if the server ends during the pause.
func (e *Engine) runAfterCopy(shards []*shard.Shard, run func(call *shard.Call, refusal error)) (ran bool) {
	for all := e.Shards.NewExclusive(shards...); ; {
		all.Run(false, func(call *shard.Call) {
			paused, refusal := e.RefusesChange()
			if ran = !paused; ran {
				run(call, refusal)
			}
		})
		if ran {
			return true
		}
		select {
		case <-e.transfers.ending:
			return false
		case <-time.After(pausePoll):
		}
	}
}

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
