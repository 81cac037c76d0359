package engine

import (
	"bytes"
	"math/bits"
	"slices"
	"sync"

	"hyperkv/internal/clock"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/scancursor"
	"hyperkv/resp"
	"hyperkv/shard"
)

// crossingScratch is where a loop plans commands over several shards.
type crossingScratch struct {
	call   shard.Call
	writer resp.Writer    // of the call
	wait   shard.Wait     // of the call, if its command blocks
	shards []*shard.Shard // of the group or command that runs, in ascending order
	// taken are the shards of the command at hand, and all those of the commands that have joined.
	taken, all shardSet
	keys       []int // positions of the keys in the arguments
	hashes     []uint64
	// known are hashes of arguments of the command at hand, by their positions, as far
	// as they were taken before; 0 for one that was not.
	known []uint64
	// within are the shards to which a cluster confines the command at hand; nil for all.
	within     []*shard.Shard
	shardCount int // of the engine
}

func (x *crossingScratch) begin(e *Engine) {
	if x.taken == nil {
		x.shardCount = len(e.Shards.Shards)
		x.taken = make(shardSet, shardSetWords(x.shardCount))
		x.all = make(shardSet, len(x.taken))
	}
	clear(x.taken)
	x.keys, x.hashes = x.keys[:0], x.hashes[:0]
}

// add includes a shard.
func (x *crossingScratch) add(sh *shard.Shard) { x.taken.add(sh.Index) }

// addAll includes all shards that the command may come to.
func (x *crossingScratch) addAll() {
	clear(x.taken)
	for i := 0; x.within == nil && i < x.shardCount; i++ {
		x.taken.add(i)
	}
	for _, sh := range x.within {
		x.add(sh)
	}
}

// only returns the index of the shard of a command that needs just one, -1 when
// it needs several. A command without keys where some belong, say because of a
// count that does not fit, runs on any shard: its body finds the right words.
func (x *crossingScratch) only(e *Engine) int {
	if x.taken.count() > 1 {
		return -1
	}
	for index := range x.taken.each {
		return index
	}
	return 0
}

// join adds the shards of the command at hand to those of the group.
func (x *crossingScratch) join() { x.all.addAll(x.taken) }

// finish lists the shards of the group in ascending order and forgets the group.
func (x *crossingScratch) finish(e *Engine) {
	x.shards = x.all.appendTo(x.shards[:0], e.Shards)
	clear(x.all)
}

// include adds the shards of one command.
func (x *crossingScratch) include(e *Engine, c *Command, args [][]byte) error {
	switch c.Scope {
	case ScopeAll:
		x.addAll()
		return nil
	case ScopeCursor:
		if cursor, ok := shard.ParseCursor(args[1]); ok {
			for i := shard.CursorShard(scancursor.Lengthen(cursor), len(e.Shards.Shards)); i < x.shardCount; i++ {
				x.taken.add(i)
			}
		}
		return nil
	}
	if c.Wide != nil && c.Wide(args) {
		x.addAll()
	}
	from := len(x.keys)
	keys, err := c.appendKeyPositions(x.keys, args)
	if err != nil {
		return err
	}
	x.keys, x.hashes = keys, slices.Grow(x.hashes, len(keys)-from)
	for _, at := range x.keys[from:] {
		key := args[at]
		hash := uint64(0)
		if at < len(x.known) {
			hash = x.known[at]
		}
		if hash == 0 {
			hash = shard.Hash(key)
		}
		x.hashes = append(x.hashes, hash)
		x.add(e.Shards.Of(key, hash))
	}
	return nil
}

// cross runs a command by itself that needs all shards, or many keys on several,
// or long: at once if its shards are all free, as a transaction if not.
func (l *Loop) cross(s *Session, c *Command, args [][]byte, drop bool) {
	e := l.engine
	x := &l.crossing
	x.join()
	x.finish(e)
	if len(x.shards) == 0 {
		x.shards = append(x.shards, e.Shards.Shards[0])
	}
	s.info.commands.Add(1)
	if l.readAlone(s, c, args, drop) {
		return
	}
	if (!c.Is(Long) || c.Quick != nil) && !e.foreignOnly && e.Shards.EnterSoon(x.shards) {
		if !c.Is(Long) || x.isQuick(s, c, args) {
			x.runEntered(s, c, args, drop)
			return
		}
		e.Shards.ExitAll(x.shards)
	}
	t := &crossing{command: c, db: s.db, client: s.client, proto: s.proto}
	t.whole = part{args: s.input.keepArgs(args), keys: slices.Clone(x.keys), hashes: slices.Clone(x.hashes)}
	t.session = s
	s.memory.engage(&t.pending, argsRoom(args))
	t.txn.Shards = append([]*shard.Shard(nil), x.shards...)
	t.txn.Long = c.Is(Long)
	t.txn.Done = t.finish
	if !c.Is(AllowBusy) {
		t.refuse = refuseAsIs
	}
	t.plan(e)
	s.pipeline.wait(&t.pending, 0, drop)
	s.posted.add(c)
	s.replies.learnSize(replySizeFirst) // such commands may answer much: few at a time
	e.Shards.Submit(&t.txn)
}

// isQuick asks Command.Quick about the command at hand, whose shards have been entered.
func (x *crossingScratch) isQuick(s *Session, c *Command, args [][]byte) bool {
	x.call.Bind(s.engine.Shards, x.shards...)
	x.call.BeginClient(&s.client, &x.writer)
	defer x.call.EndClient()
	x.call.Begin(s.db, args)
	return c.Quick(&x.call)
}

// runEntered runs the command at hand, whose shards have been entered, exits them, and answers.
func (x *crossingScratch) runEntered(s *Session, c *Command, args [][]byte, drop bool) {
	set, w := s.engine.Shards, &x.writer
	*w = s.answer()
	mark := len(w.Buf)
	x.call.Bind(set, x.shards...)
	runOn(&x.call, c, part{args: args, keys: x.keys, hashes: x.hashes}, s.db, &s.client, w)
	set.ExitAll(x.shards)
	s.answered(w, mark, drop)
	w.Buf = nil
}

// answer returns the writer for a reply that is next in the order of requests.
func (s *Session) answer() resp.Writer {
	if s.pipeline.empty() {
		return resp.Writer{Buf: s.loop.output, Proto: s.proto}
	}
	return resp.Writer{Proto: s.proto}
}

// answered takes over what was written to answer's writer behind mark.
func (s *Session) answered(w *resp.Writer, mark int, drop bool) {
	if drop {
		w.Buf = w.Buf[:mark]
	}
	if s.pipeline.empty() {
		s.loop.output = w.Buf
		return
	}
	s.pipeline.ready(w.Buf)
}

// runOn runs one command with a call that is bound to its shards.
func runOn(call *shard.Call, c *Command, p part, db int, client *shard.Client, w *resp.Writer) {
	call.BeginClient(client, w)
	runForClient(call, c, p, db, false)
}

// runForClient runs one command, or a part of one, for the client that the call has begun. It ends the client, and returns
// how long the command took.
func runForClient(call *shard.Call, c *Command, p part, db int, divided bool) (nanos int64) {
	call.Begin(db, p.args)
	call.Command, call.Part = c.id, divided
	call.Keys, call.Hashes = p.keys, p.hashes
	start := clock.TakeStamp()
	nanos = call.Execute(c.body(call), start).Since(start)
	call.EndClient()
	return nanos
}

// crossing is a command over several shards that had to be handed to them.
type crossing struct {
	pending
	txn     shard.Transaction
	command *Command
	whole   part
	db      int
	client  shard.Client
	proto   int
	parts   []part
}

// part is what one shard does of a crossing, or all of it.
type part struct {
	args   [][]byte
	keys   []int    // positions of the keys in args
	hashes []uint64 // of the keys
	reply  []byte
	nanos  int64 // how long it took
}

func cloneArgs(args [][]byte) [][]byte {
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	all := longcopy.Make(size)
	clone := make([][]byte, len(args))
	for i, arg := range args {
		at := len(all)
		all = longcopy.Append(all, arg)
		clone[i] = all[at:len(all):len(all)]
	}
	return clone
}

// plan chooses how the command runs. A command that heeds TTLs needs all its shards at one instant, at which it reads the
// clock. An earlier reading would not do: meanwhile the work ahead on a busy shard may delete keys that have expired since.
func (t *crossing) plan(e *Engine) {
	c := t.command
	// Each part of a write is a record of its own. That will only do for emptying shards that have their own logs.
	if c.Merge == MergeNone || c.Scope != ScopeAll || len(t.txn.Shards) == 1 || c.Is(Write) && !e.flushesPerShard() {
		t.txn.Body = t.runUndivided
		return
	}
	t.parts = make([]part, len(t.txn.Shards))
	switch {
	case c.Is(Write):
		t.txn.Part, t.txn.Undivided = t.runPart, t.runUndivided
	case c.Is(Long): // it walks the keys
		t.txn.Body = t.runPartsTogether
	default:
		t.txn.Part = t.runPart
	}
}

// runPart runs the part of one shard.
func (t *crossing) runPart(index int, sh *shard.Shard) { t.runPartAt(index, sh, sh.Set().Now()) }

// runPartsTogether runs all parts in parallel, with all shards in hand and one reading of the clock.
func (t *crossing) runPartsTogether() {
	now := t.txn.Shards[0].Set().Now()
	var workers sync.WaitGroup
	for index, sh := range t.txn.Shards {
		workers.Go(func() { t.runPartAt(index, sh, now) })
	}
	workers.Wait()
}

func (t *crossing) runPartAt(index int, sh *shard.Shard, nowMillis int64) {
	if t.refused() {
		return
	}
	w := resp.Writer{Proto: t.proto}
	client := t.client
	p := &t.parts[index]
	sh.Call().BeginClientAt(&client, &w, nowMillis)
	p.nanos = runForClient(sh.Call(), t.command, t.whole, t.db, true)
	p.reply = w.Buf
}

// runUndivided runs the command with all its shards in hand.
func (t *crossing) runUndivided() {
	if t.refused() {
		return
	}
	w := resp.Writer{Proto: t.proto}
	var call shard.Call
	call.Bind(t.txn.Shards[0].Set(), t.txn.Shards...)
	runOn(&call, t.command, t.whole, t.db, &t.client, &w)
	t.reply, t.parts = w.Buf, nil
}

// finish merges the parts and brings the reply home. It runs under the turn of the shard that came
// last, which waits while a long reply is merged.
func (t *crossing) finish() {
	if t.parts != nil && !t.refused() {
		t.reply = merge(t.command.Merge, t.parts)
		t.finished = t.count
	}
	t.session.loop.complete(&t.pending)
}

// count counts a command that ran in parts, as one. On the loop.
func (t *crossing) count() {
	var took int64
	for i := range t.parts {
		took += t.parts[i].nanos
	}
	t.session.countParts(t.command, t.whole.args, t.reply, took)
}

// countParts counts a command that ran in parts, given its reply and how long all of them
// took. On the loop.
func (s *Session) countParts(c *Command, args [][]byte, reply []byte, took int64) {
	if reply[0] == '-' {
		s.loop.counter.Failed(c.id)
		s.loop.errors.count(resp.Error(reply[1:]))
	}
	s.countRun(s.loop.counter, c, args, took, len(reply))
}

// countRun counts that a command has run, and notes it if it was slow or large.
func (s *Session) countRun(counter *shard.CommandCounter, c *Command, args [][]byte, took int64, replyBytes int) {
	if !s.cluster.countedElsewhere(c) {
		counter.Ran(c.id, took)
	}
	if slow := s.engine.Shards.SlowNanos.Load(); slow >= 0 && took >= slow {
		s.engine.Slowlog.add(s.engine, s, c, args, took)
	}
	s.measure(c, args, took, replyBytes)
}

// merge makes one reply of the replies of the parts. An error in any part is
// the reply of the whole.
func merge(how Merge, parts []part) []byte {
	for i := range parts {
		if len(parts[i].reply) > 0 && parts[i].reply[0] == '-' {
			return parts[i].reply
		}
	}
	w := resp.Writer{}
	switch how {
	case MergeSum:
		var sum int64
		for i := range parts {
			n, _ := resp.ParseInt(bytes.TrimSuffix(parts[i].reply[1:], []byte("\r\n")))
			sum += n
		}
		w.Int(sum)
	case MergeFirst:
		return parts[0].reply
	case MergeConcat:
		total := 0
		for i := range parts {
			n, _ := aggregate(parts[i].reply)
			total += n
		}
		w.Array(total)
		for i := range parts {
			_, elements := aggregate(parts[i].reply)
			w.Raw(elements)
		}
	}
	return w.Buf
}

// aggregate takes the header off an array reply.
func aggregate(reply []byte) (count int, elements []byte) {
	end := bytes.IndexByte(reply, '\n')
	n, _ := resp.ParseInt(reply[1 : end-1])
	return int(n), reply[end+1:]
}

// A shardSet is a bitset of shard indexes. Sets that are combined have the same length.
type shardSet []uint64

// shardSetWords is the length of a set that can hold so many shards.
func shardSetWords(shards int) int { return (shards + 63) / 64 }

func (s shardSet) add(index int) { s[index>>6] |= 1 << (index & 63) }

// addAll adds the shards of another set.
func (s shardSet) addAll(other shardSet) {
	for i, word := range other {
		s[i] |= word
	}
}

// covers reports whether s has all shards of another set.
func (s shardSet) covers(other shardSet) bool {
	for i, word := range other {
		if word&^s[i] != 0 {
			return false
		}
	}
	return true
}

func (s shardSet) count() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// each yields the indexes in ascending order.
func (s shardSet) each(yield func(index int) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !yield(i<<6 + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// appendTo appends the shards in ascending order.
func (s shardSet) appendTo(list []*shard.Shard, set *shard.Set) []*shard.Shard {
	for index := range s.each {
		list = append(list, set.Shards[index])
	}
	return list
}
