package engine

import (
	"strings"

	"hyperkv/resp"
)

// In a cluster, SCRIPT LOAD and SCRIPT FLUSH act on the client's node at once, and their replies wait until the other nodes
// have followed. SCRIPT KILL and FUNCTION KILL reach a script that keeps another node BUSY.

// SharedScripts is how a Cluster keeps the loaded scripts the same on all nodes. Safe for concurrent use; no method blocks.
type SharedScripts interface {
	// Guarantor vouches that the nodes in reach have been told of all calls of Loaded and Flush.
	Guarantor
	// Known reports whether the node has asked the others for their scripts since its start.
	Known() bool
	// Loaded shares a script that SCRIPT LOAD has put into the cache.
	Loaded(sha, source string)
	// Flush empties the cache, here and on the other nodes.
	Flush()
	// KillBusy is Engine.KillBusyScript on all other nodes.
	KillBusy(function bool, answer func(error))
	// KillBusyOf is Engine.KillBusyScriptOf on all other nodes.
	KillBusyOf(user string, function bool, answer func(error))
}

// SharedScripts is nil on a single server.
func (e *Engine) SharedScripts() SharedScripts {
	if e.cluster == nil {
		return nil
	}
	return e.cluster.SharedScripts()
}

// changesScripts reports whether the command is SCRIPT LOAD or SCRIPT FLUSH.
func (c *Command) changesScripts() bool {
	return c.fullName == "script|load" || c.fullName == "script|flush"
}

// awaitsScripts reports whether a command has to wait, because the node has just started and may lack scripts.
func (cs *clusterSession) awaitsScripts(c *Command) bool {
	if !c.Is(NoScript) || !c.changesScripts() && c.fullName != "script|exists" && !strings.HasPrefix(c.fullName, "evalsha") {
		return false
	}
	shared := cs.engine.SharedScripts()
	return shared != nil && !cs.proxy.on && !shared.Known() && !cs.stalled()
}

// KillScriptFor is SCRIPT KILL for a client: KillBusyScript for any script that takes long. A client that does not follow MOVED
// sees the cluster as one server, so a script that keeps another node BUSY comes before one that has only just begun on this node.
// A user who is confined to some databases ends only its own.
func (e *Engine) KillScriptFor(s *Session, function bool, answer func(error)) {
	var scope killScope
	if account := s.Account(); account != nil && account.User().Confined() {
		scope.onlyOf = account
	}
	shared := e.SharedScripts()
	if shared == nil || s.cluster.clusterAware || e.Busy() {
		e.killScript(function, scope, answer)
		return
	}
	orHere := func(err error) {
		if err == resp.ErrNotBusy {
			e.killScript(function, scope, answer)
		} else {
			answer(err)
		}
	}
	if scope.onlyOf == nil {
		shared.KillBusy(function, orHere)
	} else {
		shared.KillBusyOf(scope.onlyOf.Name(), function, orHere)
	}
}

// Where each shard is a group, a script that names no keys begins in none. When it comes to its first key, it has changed
// nothing yet. It ends without a reply, and is dispatched once more, as a command of that key's slot:
//
//	EVAL … 0 ─► runs here ─► GET k ─► requeued ahead of all input ─► admitted, forwarded, or MOVED

// errSeeksSlot ends such a script. No client sees it.
const errSeeksSlot resp.Error = "ERR the script has to begin again at the slot of its key"

// retryScriptAt requeues a script that has found its slot. unanswered reports whether CLIENT REPLY has suppressed its reply.
// What held for the script only, CLIENT REPLY SKIP and CLIENT CACHING, holds for its second run too. On the loop.
func (cs *clusterSession) retryScriptAt(slot int, script request, unanswered bool) {
	s := cs.session
	if unanswered && s.reply == replyOn {
		s.reply = replySkipNext
	}
	s.tracking.repeatCommand()
	cs.scriptSlot = slot
	s.input.requeue(script)
}
