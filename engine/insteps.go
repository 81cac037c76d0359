package engine

import (
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// StartInSteps is the Start of a read with ScopeAll that takes the turns of its shards only for moments, by DoOnShard. work runs on a
// goroutine of its own, and writes the reply. In a cluster it is given the shards of the group that has admitted the command.
func StartInSteps(s *Session, c *Command, args [][]byte, work func(shards []*shard.Shard, w *resp.Writer) error) {
	shards := s.loop.crossing.within
	if shards == nil {
		shards = s.engine.Shards.Shards
	}
	s.info.commands.Add(1)
	args, began, wait, w := cloneArgs(args), clock.TakeStamp(), &pending{session: s}, resp.Writer{Proto: s.proto}
	wait.finished = func() { s.countParts(c, args, wait.reply, clock.TakeStamp().Since(began)) }
	s.pipeline.wait(wait, 0, s.takeDrop())
	s.suspend(waitPipeline)
	loop := s.loop
	s.engine.fetches.Go(func() {
		if err := work(shards, &w); err != nil {
			w.Reset()
			w.Error(err)
		}
		wait.reply = w.Buf
		loop.complete(wait)
	})
}
