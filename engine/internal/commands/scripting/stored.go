package scripting

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/tenantshare"
	"hyperkv/resp"
)

// SCRIPT LOAD script
func scriptLoad(c *engine.Context) error {
	k := keeperOf(c.Engine)
	s, err := k.cache.written(c.Args[2], true, k.bounds(engine.CompilePause(c.Session.Shard())).within(engine.ScriptShare(c.Session)))
	if err != nil {
		return err
	}
	if shared := c.Engine.SharedScripts(); shared != nil {
		shared.Loaded(s.sha, s.source)
	}
	return c.Reply.BulkString(s.sha)
}

// SCRIPT EXISTS sha1 [sha1 ...]
func scriptExists(c *engine.Context) error {
	cache := keeperOf(c.Engine).cache
	c.Reply.Array(len(c.Args) - 2)
	for _, sha := range c.Args[2:] {
		there := int64(0)
		if cache.named(sha) != nil {
			there = 1
		}
		c.Reply.Int(there)
	}
	return nil
}

// SCRIPT SHOW sha1
func scriptShow(c *engine.Context) error {
	cache, owner := keeperOf(c.Engine).cache, ownerFor(c.Session, "script|show")
	s := cache.named(c.Args[2])
	if s == nil || owner != "" && !cache.sentBy(s, owner) {
		return resp.ErrNoScript
	}
	return c.Reply.BulkString(s.source)
}

// SCRIPT FLUSH [ASYNC | SYNC]
func scriptFlush(c *engine.Context) error {
	if !isFlush(c.Args) {
		return resp.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	shared := c.Engine.SharedScripts()
	if owner := ownerFor(c.Session, "script|flush"); owner != "" {
		keeperOf(c.Engine).cache.flushOf(owner, shared != nil) // a node does not know who has loaded a script at other nodes
	} else if shared != nil {
		shared.Flush()
	} else {
		keeperOf(c.Engine).Flush(keepNone)
	}
	return c.Reply.OK()
}

// isFlush says whether the arguments are those of a flush. Either way costs the same: memory
// goes back when nobody uses it any more.
func isFlush(args [][]byte) bool {
	return len(args) == 2 || len(args) == 3 && (resp.WordIs(args[2], "SYNC") || resp.WordIs(args[2], "ASYNC"))
}

// SCRIPT KILL
func scriptKill(s *engine.Session, c *engine.Command, _ [][]byte) bool {
	s.Engine().KillScriptFor(s, false, replyToKill(s, c))
	return true
}

// replyToKill makes the session wait until it is known whether the script ends.
func replyToKill(s *engine.Session, c *engine.Command) func(error) {
	answer := s.Later(c)
	return func(err error) {
		answer(func(w *resp.Writer) error {
			if err != nil {
				return err
			}
			return w.OK()
		})
	}
}

// killInside is SCRIPT KILL and FUNCTION KILL inside EXEC, which holds turns and so cannot wait for a
// script. In Redis it never meets one either.
func killInside(*engine.Context) error { return resp.ErrNotBusy }

// SCRIPT DEBUG YES | SYNC | NO
func scriptDebug(c *engine.Context) error {
	switch mode := c.Args[2]; {
	case resp.WordIs(mode, "NO"):
		return c.Reply.OK()
	case resp.WordIs(mode, "YES"), resp.WordIs(mode, "SYNC"):
		return resp.Error("ERR HyperKV has no debugger for scripts")
	}
	return resp.Error("ERR Use SCRIPT DEBUG YES/SYNC/NO")
}

// Source implements engine.Scripting.
func (k *keeper) Source(sha []byte) (source string, known bool) {
	s := k.cache.named(sha)
	if s == nil {
		return "", false
	}
	k.cache.touch(s)
	return s.source, true
}

// Remember implements engine.Scripting.
func (k *keeper) Remember(share tenantshare.Share, source []byte) {
	if len(source) <= rememberCompilesBytes {
		_, _ = k.cache.written(source, false, k.bounds(nil).within(share))
	} else {
		k.cache.addUncompiled(source, share)
	}
}

var _ engine.Scripting = (*keeper)(nil)

// Load implements engine.Scripting.
func (k *keeper) Load(source string) error {
	_, err := k.cache.written([]byte(source), true, k.bounds(nil))
	return err
}

// Flush implements engine.Scripting.
func (k *keeper) Flush(keep func(sha string) bool) {
	k.cache.flush(keep)
	k.evals.drop()
}

// rememberCompilesBytes is the longest source that Remember compiles. Its callers are event loops, and cannot be
// killed, so a longer source is compiled by the first command that runs it.
const rememberCompilesBytes = 16 << 10
