package engine

import (
	"hyperkv/resp"
	"hyperkv/shard"
)

// Commands with an EachKey, such as MGET, run as validated reads if their keys are on several shards: see shard.Reader.
// Consecutive reads of a pipeline are validated together, and a batch is validated before the next one begins. So a
// read that was retried is never newer than a read behind it. If the Reader gives up, the whole batch runs with the
// turns of its commands, as other multi-shard commands do.

const (
	// readBatchKeys is the number of keys at which a batch takes no more commands. A larger batch validates less often.
	readBatchKeys = 128
	// readKeysMax is the most keys of one validated read.
	readKeysMax = 1024
	// readReplyBytesMax is the longest reply that is worth the second copy of a validated read.
	readReplyBytesMax = 32 << 10
)

// readsValidated reports whether the session may run a command as a validated read.
func (l *Loop) readsValidated(s *Session, c *Command) bool {
	return c.EachKey != nil && s.replies.usualBytes <= readReplyBytesMax && s.engine.Shards.CanRead(&s.client)
}

// runReads runs a batch of validated reads, from the given entry on, and returns the first entry behind the batch.
func (l *Loop) runReads(s *Session, first int) (next int) {
	b, r := &l.burst, &l.reader
	db, keys, bytes := b.entries[first].db, len(b.entries[first].keys), s.replies.usualBytes
	g, next := b.cut(first, func(i int) bool {
		en := &b.entries[i]
		keys, bytes = keys+len(en.keys), bytes+s.replies.usualBytes
		return en.command.EachKey != nil && en.db == db && keys <= readBatchKeys && bytes <= shard.ReadBytesMax/2
	})
	r.Begin(s.engine.Shards, db)
	defer r.End()
	for i := g.first; i >= 0; i = b.entries[i].next {
		en := &b.entries[i]
		r.Add(en.command.EachKey, en.command.id, en.args, en.keys, en.hashes)
	}
	if !r.Run(&s.client, s.proto, !l.waitsForMailbox(s)) {
		for i := g.first; i >= 0; {
			i = l.runExclusively(s, i)
		}
		return next
	}
	out, w := l.replies(), &b.writer
	*w = resp.Writer{Buf: *out, Proto: s.proto}
	for i, n := g.first, 0; i >= 0; i, n = b.entries[i].next, n+1 {
		en := &b.entries[i]
		en.start = len(w.Buf)
		took := r.Reply(n, w)
		en.end = len(w.Buf)
		s.countRun(l.counter, en.command, en.args, took, en.end-en.start)
	}
	*out, w.Buf = w.Buf, nil
	return next
}

// readAlone runs a command that has too many keys for a burst as a validated read, and reports whether it has. Its keys
// are in the loop's crossingScratch.
func (l *Loop) readAlone(s *Session, c *Command, args [][]byte, drop bool) bool {
	x, r := &l.crossing, &l.reader
	if len(x.keys) > readKeysMax || !l.readsValidated(s, c) {
		return false
	}
	r.Begin(s.engine.Shards, s.db)
	defer r.End()
	r.Add(c.EachKey, c.id, args, x.keys, x.hashes)
	if !r.Run(&s.client, s.proto, s.pipeline.empty()) {
		return false
	}
	w := s.answer()
	mark := len(w.Buf)
	took := r.Reply(0, &w)
	s.countRun(l.counter, c, args, took, len(w.Buf)-mark)
	l.counter.Publish()
	s.replies.learnSize(len(w.Buf) - mark)
	s.answered(&w, mark, drop)
	return true
}
