package engine

import (
	"math/bits"
	"slices"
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
	shared bool // it is for settings, users or libraries, and not for keys
}

// heldKeepBytes is the largest buffer that a session keeps for its next replies.
const heldKeepBytes = 4 << 10

func (h *heldReplies) any() bool { return len(h.claims) > 0 }

// claim has the next replies wait for all that has run so far.
func (h *heldReplies) claim(by Guarantor, level ReadLevel, shared bool) {
	ticket := by.Ticket(level)
	if _, kept := by.Outcome(ticket); !kept {
		h.claims = append(h.claims, claim{by, ticket, len(h.bytes), shared})
	}
}

// stillShares reports whether the session has changed settings, users or libraries that other nodes may not have yet.
func (v *visit) stillShares() bool {
	return v.sharing != nil || slices.ContainsFunc(v.held.claims, func(c claim) bool { return c.shared })
}

// claimEntered takes the tickets of the tenures that the session is in.
func (s *Session) claimEntered() {
	v := s.visit
	seen := s.engine.cluster.changes.Load()
	for rest := uint64(v.entered); rest != 0; rest &= rest - 1 {
		if lead := v.tenures[bits.TrailingZeros64(rest)].Lead; lead != nil {
			v.held.claim(lead, v.Level, false)
		}
	}
	if v.sharing != nil {
		v.held.claim(v.sharing, v.Level, true)
	}
	if v.held.any() {
		s.awaitCluster(seen)
	}
}

// leaveTenures is called when no command of the session is on its way to a shard.
func (s *Session) leaveTenures() {
	v := s.visit
	if v == nil || v.entered == 0 && v.sharing == nil {
		return
	}
	s.claimEntered()
	for rest := uint64(v.entered); rest != 0; rest &= rest - 1 {
		v.tenures[bits.TrailingZeros64(rest)].Leave()
	}
	v.entered, v.sharing = 0, nil
}

// leaveIfDone is leaveTenures between two bursts, unless work is still under way on this node.
func (s *Session) leaveIfDone() {
	if s.visit != nil && !slices.ContainsFunc(s.pipeline.slots[s.pipeline.first:], func(sl replySlot) bool {
		return sl.pending != nil && !sl.pending.done && !sl.pending.handedOn
	}) {
		s.leaveTenures()
	}
}

// holdBack keeps bytes that cannot leave yet, and says whether it has.
func (s *Session) holdBack(p []byte) bool {
	h := &s.visit.held
	if s.claimEntered(); h.any() {
		h.bytes = append(h.bytes, p...)
	}
	return h.any()
}

// holdsReplies says that the session waits for a majority.
func (s *Session) holdsReplies() bool { return s.visit != nil && s.visit.held.any() }

// heldBytes is how much it has to send then.
func (s *Session) heldBytes() int {
	if s.visit == nil {
		return 0
	}
	return len(s.visit.held.bytes)
}

// sendHeld sends what may leave by now. A reply that never may ends the connection: any answer would say more
// than is known.
func (s *Session) sendHeld() {
	h := &s.visit.held
	seen := s.engine.cluster.changes.Load()
	count, end, lost := 0, len(h.bytes), false
	for ; count < len(h.claims); count++ {
		c := &h.claims[count]
		if decided, kept := c.by.Outcome(c.ticket); !kept {
			end, lost = c.at, decided
			break
		}
	}
	if end > 0 {
		s.out.WriteAnyway(h.bytes[:end])
		h.bytes = slices.Delete(h.bytes, 0, end)
	}
	h.claims = slices.Delete(h.claims, 0, count)
	for i := range h.claims {
		h.claims[i].at -= end
	}
	switch {
	case lost:
		s.engine.Totals.UndecidedClosed.Add(1)
		s.out.Close()
	case h.any():
		s.awaitCluster(seen)
	case h.closes:
		s.out.Close()
	case cap(h.bytes) > heldKeepBytes:
		h.bytes = nil
	}
	if lost && s.hold != holdExec { // else the transaction has the session
		s.close()
	}
}
