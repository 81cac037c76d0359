package engine

import "hyperkv/resp"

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
