package engine

import (
	"sync"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A batch is a group of a burst on its way to shards that are busy. It owns
// copies of the commands, because the input they came in will be reused. A
// group of one shard travels as a job, one of several as a transaction. Single-shard
// commands that have to keep their order across shards travel as a chain.
type batch struct {
	shard.Node
	pending
	txn      shard.Transaction
	chain    shard.Chain
	call     shard.Call // of a transaction
	client   shard.Client
	proto    int
	writer   resp.Writer
	commands []item
	args     [][]byte
	bytes    []byte
	keys     []int
	hashes   []uint64
	ran      int // how many commands have run
	copying  copyState
	nextFree *batch
}

// postGroup puts a group of one shard into the shard's mailbox, as one batch per session.
func (l *Loop) postGroup(index int) {
	b := &l.burst
	for next := b.groups[index].first; next >= 0; {
		owner := b.entries[next].owner
		var g group
		g, next = b.cut(next, func(i int) bool { return b.entries[i].owner == owner })
		t := l.copyGroup(b.sessions[owner], &g)
		l.engine.Shards.Shards[index].Post(&t.Node, t)
	}
}

// postCrossing submits a group over several shards as one transaction.
func (l *Loop) postCrossing(s *Session, g *group, shards shardSet) {
	t := l.copyGroup(s, g)
	t.txn.Shards = shards.appendTo(t.txn.Shards[:0], s.engine.Shards)
	s.engine.Shards.Submit(&t.txn)
}

// postChain posts a session's single-shard commands, which will run in their order.
func (l *Loop) postChain(s *Session, g *group) {
	t := l.copyGroup(s, g)
	s.posted.add(nil) // a later command could overtake the chain even on one key
	s.engine.Shards.PostChain(&t.chain)
}

// copyGroup makes a batch of a group, whose entries wait for it from now on.
func (l *Loop) copyGroup(s *Session, g *group) *batch {
	b := &l.burst
	b.notePosted()
	t := l.takeBatch()
	t.refuse = refuseAsIs
	t.session, t.client, t.proto = s, s.client, s.proto
	size, count := 0, 0
	for i := g.first; i >= 0; i = b.entries[i].next {
		count += len(b.entries[i].args)
		for _, arg := range b.entries[i].args {
			size += len(arg)
		}
	}
	s.memory.engage(&t.pending, size+count*argRoom)
	if cap(t.bytes) < size && !s.input.ownsArgs {
		t.bytes = make([]byte, 0, size)
	}
	if cap(t.args) < count {
		t.args = make([][]byte, 0, count)
	}
	if g.count*s.replies.usualBytes > replyKeepBytes {
		if spare, _ := largeReplies.Get().(*[]byte); spare != nil {
			t.reply = *spare
		}
	}
	for i := g.first; i >= 0; i = b.entries[i].next {
		en := &b.entries[i]
		if en.command.Is(AllowBusy) {
			t.refuse = nil
		}
		s.posted.add(en.command)
		from, keysFrom := len(t.args), len(t.keys)
		for _, arg := range en.args {
			if !s.input.ownsArgs {
				at := len(t.bytes)
				t.bytes = append(t.bytes, arg...)
				arg = t.bytes[at:len(t.bytes):len(t.bytes)]
			}
			t.args = append(t.args, arg)
		}
		t.keys, t.hashes = append(t.keys, en.keys...), append(t.hashes, en.hashes...)
		t.commands = append(t.commands, item{
			command: en.command, db: en.db, shard: en.shard, hash: en.hash,
			args: t.args[from:], keys: t.keys[keysFrom:], hashes: t.hashes[keysFrom:],
		})
		en.remote = &t.pending
		t.replies = append(t.replies, replyRange{entry: i})
	}
	s.input.ownsArgs = false
	return t
}

// RunOn implements shard.Job.
func (t *batch) RunOn(sh *shard.Shard) {
	if t.refused() {
		t.session.loop.complete(&t.pending)
		return
	}
	t.run(sh.Call(), len(t.commands))
	if t.ran < len(t.commands) {
		sh.Post(&t.Node, t) // behind who is to be served first
		return
	}
	sh.Publish()
	t.session.loop.complete(&t.pending)
}

// runCrossing is the body of the transaction.
func (t *batch) runCrossing() {
	if t.refused() {
		return
	}
	t.call.Bind(t.txn.Shards[0].Set(), t.txn.Shards...)
	t.runUpToCopy(&t.call)
}

// runUpToCopy runs the commands of a transaction, which only a copy divides.
func (t *batch) runUpToCopy(call *shard.Call) {
	for t.ran < len(t.commands) && t.copying != copyDue {
		t.run(call, len(t.commands))
	}
}

// nextShard is shard.Chain.Next.
func (t *batch) nextShard() *shard.Shard {
	if t.ran == len(t.commands) {
		return nil
	}
	return t.commands[t.ran].shard
}

// runStep is shard.Chain.Step: it runs the next commands that are on one shard. Between two steps the loop may refuse the
// remaining commands with BUSY.
func (t *batch) runStep(sh *shard.Shard) {
	if t.refused() {
		t.ran = len(t.commands)
		return
	}
	if t.session.Killed() { // whoever has killed the client counts on no further write
		t.failRest(errClientKilled)
		return
	}
	end := t.ran + 1
	for end < len(t.commands) && t.commands[end].shard == sh {
		end++
	}
	if t.run(sh.Call(), end); t.ran < len(t.commands) {
		t.answered = t.ran
		t.claim.Store(claimOpen)
	}
}

const errClientKilled resp.Error = "ERR the connection is being closed"

// failRest answers the commands that have not run with an error.
func (t *batch) failRest(err error) {
	w := resp.Writer{Buf: t.reply}
	for w.Error(err); t.ran < len(t.commands); t.ran++ {
		t.replies[t.ran].start, t.replies[t.ran].end = len(t.reply), len(w.Buf)
	}
	t.reply = w.Buf
}

// run runs commands from where it has stopped before, until somebody is to be
// served first, a collection is to be copied ahead, or all before end have run.
func (t *batch) run(call *shard.Call, end int) {
	w := &t.writer
	*w = resp.Writer{Buf: t.reply, Proto: t.proto}
	call.BeginClient(&t.client, w)
	rest := t.commands[t.ran:end]
	for i := range rest {
		rest[i].touchBuckets(call)
	}
	for i := range rest {
		rest[i].touchRecords(call)
	}
	for i := range rest {
		rest[i].notePaths(call)
	}
	call.FollowPaths()
	at := clock.TakeStamp()
	for t.ran < end {
		i := t.ran
		if t.commands[i].command.Is(travels) && t.stopsForCopy() {
			break
		}
		t.replies[i].start = len(w.Buf)
		at = t.commands[i].run(call, at)
		t.replies[i].end = len(w.Buf)
		if t.ran++; call.Overtaken() {
			break
		}
	}
	call.RegainRoom()
	call.EndClient()
	t.reply, w.Buf = w.Buf, nil
}

func (l *Loop) takeBatch() *batch {
	t := l.batches
	if t == nil {
		t = new(batch)
		t.free = func() { l.giveBatch(t) }
		t.txn.Body = t.runCrossing
		t.txn.Done = func() { t.finishOrCopy(l) }
		t.chain.Next, t.chain.Step, t.chain.Done = t.nextShard, t.runStep, func() { l.complete(&t.pending) }
		return t
	}
	l.batches, t.nextFree = t.nextFree, nil
	l.batchesFree--
	return t
}

const (
	// batchKeepBytes is the largest buffer that a batch keeps for its next use.
	batchKeepBytes = 64 << 10
	// batchesKept is how many batches a loop keeps for their next use.
	batchesKept = 256
)

// largeReplies are reply buffers that are too large to stay with an idle batch. The garbage collector empties the pool.
var largeReplies sync.Pool

// giveBatch takes a batch back whose replies have all left.
func (l *Loop) giveBatch(t *batch) {
	if l.batchesFree == batchesKept {
		return
	}
	l.batchesFree++
	clear(t.args)
	clear(t.commands)
	t.args, t.commands, t.bytes = t.args[:0], t.commands[:0], t.bytes[:0]
	t.keys, t.hashes = t.keys[:0], t.hashes[:0]
	if cap(t.bytes) > batchKeepBytes {
		t.bytes = nil
	}
	t.client, t.ran, t.copying = shard.Client{}, 0, noCopy
	if cap(t.reply) > replyKeepBytes && cap(t.reply) <= outputBurstBytes {
		largeReplies.Put(new(t.reply[:0]))
	}
	t.pending.reset()
	t.nextFree, l.batches = l.batches, t
}
