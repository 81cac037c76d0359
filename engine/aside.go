package engine

import (
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Aside runs work on a goroutine of its own, while the session waits for what it replies;
// other sessions go on. An error of it is the reply. It is called from a command's Start.
func (s *Session) Aside(c *Command, work func(w *resp.Writer) error) {
	b := &blocking{command: c}
	b.suspend(s)
	loop, proto := s.loop, s.proto
	go func() {
		w := resp.Writer{Proto: proto}
		if err := work(&w); err != nil {
			w.Buf = w.Buf[:0]
			w.Error(err)
			loop.post(func() {
				loop.counter.Failed(c.id)
				loop.errors.count(err)
			})
		}
		b.pending.reply = w.Buf
		loop.complete(&b.pending)
	}()
}

// DoOnShard is shard.Shard.Do for a goroutine that may outlive the engine, and for an f that changes no key. It reports
// false once the server stops. f may then still run, so the caller must leave alone what f touches.
func (e *Engine) DoOnShard(s *shard.Shard, f func()) bool {
	return e.doOnShardUntil(e.shutdown, s, f)
}

func (e *Engine) doOnShardUntil(end <-chan struct{}, s *shard.Shard, f func()) bool {
	job := &shardJob{f: f, over: make(chan struct{})}
	e.posting.RLock()
	select {
	case <-end:
	default:
		s.Post(&job.Node, job)
	}
	e.posting.RUnlock()
	select {
	case <-job.over:
		return true
	case <-end:
		return false
	}
}

type shardJob struct {
	shard.Node
	f    func()
	over chan struct{}
}

// RunOn implements shard.Job.
func (j *shardJob) RunOn(*shard.Shard) {
	j.f()
	close(j.over)
}

// Query is AsideWithShards for a command that counts in the statistics and the slow log, with the time until its reply.
func Query(s *Session, c *Command, args [][]byte, work func(w *resp.Writer) error) {
	fetches, answer, own := &s.engine.fetches, s.Later(c, cloneArgs(args)...), resp.Writer{Proto: s.proto}
	fetches.Go(func() {
		err := work(&own)
		answer(func(w *resp.Writer) error {
			if err == nil {
				w.Buf = own.Buf
			}
			return err
		})
	})
}

// Once a session's queries have had its loop for loopQueryNanosMax in a row, the session yields.
const loopQueryNanosMax = 1_000_000

// QueryOnLoop tries a command on the loop, which saves a short one the cost of another goroutine. try must not wait, and reports
// whether it has written the reply. If QueryOnLoop reports false, Query has to follow.
func QueryOnLoop(s *Session, c *Command, args [][]byte, try func(w *resp.Writer) (isAnswered bool)) bool {
	start, w := clock.TakeStamp(), s.answer()
	mark := w.Len()
	if s.engine.foreignOnly || !try(&w) {
		return false
	}
	nanos := clock.TakeStamp().Since(start)
	s.loopQueryNanos += nanos
	s.info.commands.Add(1)
	s.countParts(c, args, w.Buf[mark:], nanos)
	s.answered(&w, mark, s.takeDrop())
	return true
}

// AsideWithShards is Aside for short work that takes turns of shards: the engine is not closed under it.
func (s *Session) AsideWithShards(c *Command, work func(w *resp.Writer) error) {
	fetches := &s.engine.fetches
	fetches.Add(1)
	s.Aside(c, func(w *resp.Writer) error {
		defer fetches.Done()
		return work(w)
	})
}
