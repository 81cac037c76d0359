package engine

import (
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A command that compiles Lua source (SCRIPT LOAD, FUNCTION LOAD, FUNCTION RESTORE) takes as long as its argument
// makes it. So it runs as a longTask, like a script: it leaves its event loop after loopShare, and SCRIPT KILL or
// FUNCTION KILL ends it. A command with a Session body holds no shard meanwhile.

// CompilePause returns what the body of a command with the flag Compiles calls every few microseconds, before its
// first change. The body may go on on another goroutine, and must end with any error that it is returned. The result
// is nil for a command that no session has sent, such as one of the AOF or of a primary.
func CompilePause(client *shard.Client) func() error {
	if client == nil {
		return nil
	}
	if s, ok := client.Session.(*Session); ok && s.compiling != nil {
		return s.compiling.Pause
	}
	return nil
}

// compile runs the body of a command that Compiles, as a part of the task.
func (t *longTask) compile(c *Command, body func()) {
	t.setKind(kindOf(c))
	t.session.compiling = t
	body()
	t.session.compiling = nil
	t.scriptOver()
}

// startCompiling dispatches a command that Compiles. The pipeline is fenced.
func startCompiling(s *Session, c *Command, args [][]byte) {
	e, x := s.engine, &s.loop.crossing
	x.begin(e)
	if c.Run != nil {
		x.addAll()
	}
	x.join()
	x.finish(e)
	args = s.input.keepArgs(args) // the body uses them after its pauses
	s.info.commands.Add(1)

	t, w := new(longTask), &resp.Writer{Proto: s.proto}
	body := func() { runOn(&t.call, c, part{args: args}, s.db, &s.client, w) }
	if c.Run == nil {
		var took int64
		body = func() {
			start := clock.TakeStamp()
			if err := c.Session(&Context{Engine: e, Session: s, Args: args, Reply: w, Command: c}); err != nil {
				w.Reset()
				w.Error(err)
			}
			took = clock.TakeStamp().Since(start)
		}
		t.settle = func(*longTask) { s.countParts(c, args, w.Buf, took) }
	}
	t.run = func(*longTask) {
		t.compile(c, body)
		t.reply = w.Buf
	}
	t.start(s, x.shards, func() {})
}
