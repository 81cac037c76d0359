package engine

import "hyperkv/resp"

// Where each shard is a group, a script that names no keys begins in none. If it comes to a key, it has changed
// nothing yet. It ends without a reply, and is sent once more, as a command of that key's slot:
//
//	EVAL … 0 ─► runs here ─► GET k ─► back to the front of the input ─► admitted, handed on, or MOVED

// errSeeksSlot ends such a script. No client sees it.
const errSeeksSlot resp.Error = "ERR the script has to begin again at the slot of its key"

// seeksSlot says that the script at hand would be such a one.
func (s *Session) seeksSlot() bool {
	return s.engine.Shards.Router.Partitioned() && s.visit.current == nil
}

// forgetScriptSlot is called when the command at hand has been seen off.
func (s *Session) forgetScriptSlot() {
	if s.visit != nil {
		s.visit.scriptSlot = noSlot
	}
}

// repeatAt has a script parsed again, ahead of all that came behind it. On the loop.
func (s *Session) repeatAt(slot int, args [][]byte, unanswered bool) {
	if s.closed || s.closing {
		return
	}
	request := resp.AppendCommand(nil, args...)
	s.hold = holdScript
	s.post(func() { // the caller may be in the middle of the input
		if s.closed || s.closing {
			return
		}
		if unanswered && s.reply == replyOn {
			s.reply = replySkipNext
		}
		if s.caching == cachingNow {
			s.caching = cachingNext
		}
		s.parser.Reset()
		s.input, s.visit.scriptSlot = append(request, s.input...), slot
		s.distrust()
		s.release()
	})
}
