package shard

import (
	"hyperkv/internal/accounts"
	"hyperkv/internal/invariant"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A command reads the absent leaves of a paged value under the turn, from the shard's leafCache. Readers that go from leaf
// to leaf find them there, because the next are read ahead.
//
// What a command reads for its reply, or in order to change it, is pinned in the cache until the command ends. So a read
// fails before the first change or not at all. Of a value that may outgrow memory the same bytes are bounded, so that no reply
// is larger than memory.

const (
	// pagedLeavesMin is how many leaves a command may read whatever their size.
	pagedLeavesMin = 4
	// pagedReadBytesDefault is what a command pins without a limit.
	pagedReadBytesDefault = 64 << 20
)

const (
	errReadsTooMuch resp.Error = "OOM the command would load too much of a list or stream that is larger than half of max_memory: " +
		"ask for a sixteenth of max_memory at most"
	errNeedsWhole resp.Error = "OOM the command needs all of a list or stream that is larger than half of max_memory"
)

// A refusedRead is the panic that ends a command which has changed nothing, and would read too much.
type refusedRead struct{ reply resp.Error }

// ReadErr is the error of the last command if the command could not read a value: OOM if it would have read too much of a paged value,
// and IOERR if the backend has failed. It is also OOM after ReadShort, although the command has succeeded. Otherwise it is empty.
func (c *Call) ReadErr() resp.Error { return c.readErr }

// FailedRead returns the key whose value could not be read, and why. It is valid while ReadErr is an IOERR.
func (c *Call) FailedRead() (key []byte, err error) { return c.failedRead.key, c.failedRead.err }

// ReadShort is called, before the first change, by a command that is going to answer less of a paged value than it was asked
// for. In a script the command is refused instead, and ReadShort does not return: the script would take the part for the whole.
func (c *Call) ReadShort() {
	if c.InScript && c.mayRefuseReads() {
		panic(refusedRead{errReadsTooMuch})
	}
	c.readErr = errReadsTooMuch
}

// pagedReads is what the running command has read of absent leaves.
type pagedReads struct {
	bytes  int64
	leaves int
}

// mayRefuseReads reports whether the running command can be refused. What a primary or a log brings cannot. The call may
// be nil.
func (c *Call) mayRefuseReads() bool {
	return c != nil && c.changes == 0 && c.IsRefusable() && c.set.limit.Load().Bytes > 0
}

// endPagedReads unpins what the command has read.
func (c *Call) endPagedReads() {
	for _, s := range c.shards {
		s.disk.leaves.endCommand()
	}
	c.pagedReads = pagedReads{}
}

// attachPaging is called when a collection is opened on a shard with a Backend.
func (v *Collection) attachPaging() {
	if v.paging = pagingOf(v.Entry()); v.paging != nil {
		v.Hold().Paged()
	}
}

// Pager implements object.PagedHome.
func (v *Collection) Pager() object.Pager { return (*pager)(v) }

// pager is a Collection as the object.Pager of its absent leaves.
type pager Collection

func (p *pager) Segment(number uint32, use object.LeafUse) (segment []byte, readsAhead bool) {
	leaf, readsAhead, err := p.paging.cache.read(p.paging, number)
	if err != nil {
		p.Fail(err)
	}
	c := p.call
	if use == object.LeafScanned || leaf.pinned || c == nil {
		return leaf.segment, readsAhead
	}
	if use == object.LeafRead {
		if p.refuseExcess(); p.Spent() && !c.mayRefuseReads() {
			return leaf.segment, readsAhead // nothing else would bound what is pinned
		}
	}
	c.pagedReads.bytes, c.pagedReads.leaves = c.pagedReads.bytes+int64(len(leaf.segment)), c.pagedReads.leaves+1
	p.paging.cache.pin(leaf)
	return leaf.segment, readsAhead
}

func (p *pager) Used(number uint32) bool { return p.paging.cache.used(leafKey{p.paging, number}) }

func (p *pager) ReadAhead(numbers []uint32) { p.paging.cache.readAhead(p.paging, numbers) }

func (p *pager) Charge(bytes int) {
	if c := p.call; c != nil {
		c.pagedReads.bytes += int64(bytes)
		c.pagedReads.leaves++
		p.refuseExcess()
	}
}

func (p *pager) Spent() bool {
	if p.call == nil || p.call.pagedReads.leaves < pagedLeavesMin || !p.call.set.mayOutgrow(p.Entry()) {
		return false
	}
	if limit := p.call.set.limit.Load().Bytes; limit > 0 {
		return p.call.pagedReads.bytes > accounts.PagedRead.Of(limit)
	}
	return p.call.pagedReads.bytes > pagedReadBytesDefault
}

// ShortensReply lets a transaction or script read as much as any other command may, because a short reply fails the rest of it.
func (p *pager) ShortensReply() bool {
	return p.Spent() && (!p.call.InScript && p.call.effects.units == 0 || p.readsTooMuch())
}

// Overdrawn lets a command read all of a value that could have been loaded whole.
func (p *pager) Overdrawn() bool { return p.Spent() && p.call.mayRefuseReads() && p.readsTooMuch() }

// refuseExcess ends a command that has read too much.
func (p *pager) refuseExcess() {
	if p.Overdrawn() {
		panic(refusedRead{errReadsTooMuch})
	}
}

// readsTooMuch reports whether a command that is Spent must read no more.
func (p *pager) readsTooMuch() bool {
	limit := p.call.set.limit.Load().Bytes
	most := accounts.CommandValues.Of(limit)
	return limit > 0 && (wholeBytes(p.Entry()) > most || p.call.pagedReads.bytes > most+accounts.PagedRead.Of(limit)) // the size is an estimate
}

// WriteBytes implements object.LeafWriter.
func (p *pager) WriteBytes() int {
	const bytesMax = 4 << 20
	return int(min(accounts.BatchedValues.Of(p.call.set.limit.Load().Bytes)/2, bytesMax))
}

// Write implements object.LeafWriter. If the backend fails, the next checkpoint finds that out too.
func (p *pager) Write(first uint32, segments [][]byte) bool {
	return p.call.set.Backend().WriteSegments(p.paging.number, first, segments) == nil
}

func (p *pager) Fail(err error) { panic(readFailure{p.paging.key, err}) }

// CatchReadFailure runs f, which uses values outside a command. If f needs a value that cannot be read, it ends there, and
// CatchReadFailure returns the error.
func CatchReadFailure(f func() error) (err error) {
	defer func() {
		switch thrown := recover().(type) {
		case nil:
		case readFailure:
			err = thrown.err
		default:
			panic(thrown)
		}
	}()
	return f()
}

// RaiseReadFailure ends the function of CatchReadFailure, if the last command has answered IOERR.
func (c *Call) RaiseReadFailure() {
	if c.readErr != "" && c.failedRead.err != nil {
		panic(c.failedRead)
	}
}

// UndoReadFailure is CatchReadFailure for a function that runs commands, or changes the ledger, inside a unit. After an error, nothing
// of that stays.
func (c *Call) UndoReadFailure(f func()) error {
	c.settleLedgers()
	c.BeginUndo(keyspace.UndoBytesMax)
	err := CatchReadFailure(func() error { f(); return nil })
	c.settleLedgers()
	if canUndo, _ := c.CanUndo(); err == nil {
		c.EndUndo()
	} else {
		invariant.Assert(canUndo, "a read has failed after more changes than can be undone")
		c.Undo()
	}
	c.endPagedReads()
	return err
}
