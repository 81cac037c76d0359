package engine

import (
	"math/bits"
	"slices"

	"hyperkv/internal/longcopy"
)

// heldReplies are those of a session that wait until a majority has what their commands have done or seen. They
// leave in their order, and keep nobody else's waiting. Owned by the session's loop.
type heldReplies struct {
	bytes []byte
	// claims stand between the bytes: nothing behind one leaves before it is kept.
	claims []claim
	closes bool // the connection, behind the last
}

type claim struct {
	by     Guarantor
	ticket Ticket
	at     int  // in the bytes
	shared bool // it is for settings, users, libraries or scripts, and not for keys
}

// heldKeepBytes is the largest buffer that a session keeps for its next replies.
const heldKeepBytes = 4 << 10

func (h *heldReplies) any() bool { return len(h.claims) > 0 }

// claim has the next replies wait for all that has run so far. It reports whether the session begins to wait with that.
func (h *heldReplies) claim(by Guarantor, level ReadLevel, shared bool) (isFirst bool) {
	ticket := by.Ticket(level)
	if _, kept := by.Outcome(ticket); kept {
		return false
	}
	h.claims = append(h.claims, claim{by, ticket, len(h.bytes), shared})
	return len(h.claims) == 1
}

// stillShares reports whether the session has changed settings, users, libraries or scripts that other nodes may not have yet.
func (cs *clusterSession) stillShares() bool {
	return cs.sharing != nil || cs.scripts != nil || slices.ContainsFunc(cs.held.claims, func(c claim) bool { return c.shared })
}

// claimEntered takes the tickets of the tenures that the session is in.
func (cs *clusterSession) claimEntered() {
	seen := cs.engine.cluster.changes.Load()
	for rest := uint64(cs.entered); rest != 0; rest &= rest - 1 {
		if lead := cs.tenures[bits.TrailingZeros64(rest)].Lead; lead != nil && cs.held.claim(lead, cs.Level, false) {
			lead.NoteWaiter()
		}
	}
	if cs.sharing != nil {
		cs.held.claim(cs.sharing, cs.Level, true)
	}
	if cs.scripts != nil {
		cs.held.claim(cs.scripts, cs.Level, true)
	}
	if cs.held.any() {
		cs.awaitChange(seen)
	}
}

// leaveTenures is called when no command of the session is on its way to a shard.
func (cs *clusterSession) leaveTenures() {
	if cs.entered == 0 && cs.sharing == nil && cs.scripts == nil {
		return
	}
	cs.claimEntered()
	for rest := uint64(cs.entered); rest != 0; rest &= rest - 1 {
		cs.tenures[bits.TrailingZeros64(rest)].Leave()
	}
	cs.entered, cs.sharing, cs.scripts = 0, nil, nil
}

// holdBackReplies is holdBack in a cluster.
func (cs *clusterSession) holdBackReplies(p []byte) bool {
	h := &cs.held
	if cs.claimEntered(); h.any() {
		h.bytes = longcopy.AppendOrKeep(h.bytes, p)
	}
	return h.any()
}

// sendHeld sends what may leave by now. A reply that never may ends the connection: any answer would say more
// than is known.
func (cs *clusterSession) sendHeld() {
	s, h := cs.session, &cs.held
	seen := cs.engine.cluster.changes.Load()
	count, end, lost := 0, len(h.bytes), false
	for ; count < len(h.claims); count++ {
		c := &h.claims[count]
		if decided, kept := c.by.Outcome(c.ticket); !kept {
			end, lost = c.at, decided
			break
		}
	}
	if end > 0 {
		frozen := longcopy.Freeze(h.bytes[:end]) // so that the connection need not copy a huge reply
		if s.out.WriteAnyway(h.bytes[:end]); frozen {
			h.bytes = longcopy.Append(nil, h.bytes[end:])
		} else {
			h.bytes = h.bytes[:longcopy.Copy(h.bytes, h.bytes[end:])]
		}
	}
	h.claims = slices.Delete(h.claims, 0, count)
	for i := range h.claims {
		h.claims[i].at -= end
	}
	switch {
	case lost:
		cs.engine.Totals.UndecidedClosed.Add(1)
		s.out.Close()
	case h.any():
		cs.awaitChange(seen)
	case h.closes:
		s.out.Close()
	case cap(h.bytes) > heldKeepBytes:
		h.bytes = nil
	}
	if lost && s.suspended != waitTransaction { // which owns the session
		s.close()
	}
}
