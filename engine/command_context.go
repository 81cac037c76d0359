package engine

import (
	"time"

	"hyperkv/resp"
)

// A Context is one command that belongs to the session or the server and not to
// a key, and all that its body sees. It runs on the session's loop, or inside
// EXEC on whatever goroutine runs the transaction while the session waits; both
// may touch the session. It must not block.
type Context struct {
	Engine  *Engine
	Session *Session
	// Args is the command as it was sent, the name first; borrowed until the
	// body returns.
	Args  [][]byte
	Reply *resp.Writer
	// Command is the table's row, of a subcommand its own.
	Command *Command
	// InTransaction says that EXEC runs the command.
	InTransaction bool
	transaction   *execution // it, then
	script        *ScriptRun // that calls the command, if one does
	// remoteSubscribers is set when the body runs again; see RemoteSubscribers.
	remoteSubscribers map[string]int
}

// Unsettled says that what the command has begun inside EXEC or a script goes on behind its back:
// the client gets no reply before settled is called, by any goroutine and once.
func (c *Context) Unsettled() (settled func()) {
	if c.script != nil {
		return c.script.task.unsettled()
	}
	t := c.transaction
	if t.task != nil {
		return t.task.unsettled()
	}
	t.unsettled.Add(1)
	return t.settle
}

// Time is the time of day. It stands still inside a script and inside EXEC.
func (c *Context) Time() time.Time {
	var at *time.Time
	switch {
	case c.script != nil:
		at = c.script.time
	case c.transaction != nil:
		at = &c.transaction.time
	default:
		return c.Engine.Now()
	}
	if at.IsZero() {
		*at = c.Engine.Now()
	}
	return *at
}

// Repeats says whether so many bytes are more than a reply about the server itself can have without
// saying the same again and again.
func (c *Context) Repeats(bytes int) bool {
	return int64(bytes) > WithinAllowance(c.Session, int64(c.Engine.Shards.RepeatedBytesMax))
}
