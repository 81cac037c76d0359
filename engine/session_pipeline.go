package engine

import (
	"slices"
	"sync/atomic"

	"hyperkv/internal/longcopy"
	"hyperkv/resp"
)

// pending is work for a session that runs, or waits to run, somewhere else. It
// comes back to the session's loop through Loop.complete. Owned by whoever runs
// it until then, by the loop afterwards.
type pending struct {
	next    *pending // in the loop's stack of finished work
	session *Session
	reply   []byte
	// replies are the parts of reply that belong to different requests, in
	// order; none means that all of reply is the answer to one.
	replies   []replyRange
	slots     int   // how many slots of the pipeline wait for it
	done      bool  // the loop has seen it finished
	forwarded bool  // it is at other nodes
	room      int64 // what it occupies, as far as that is counted; see session_memory.go
	// claim says whether it runs. With refuse it may be answered with an error before it does,
	// because its shards are busy for long: refuse is called on the loop then, and may put the
	// error in other words. See script_busy.go.
	claim  atomic.Uint32
	refuse func(err resp.Error) resp.Error
	// answered is how many of replies are there although the claim is open again. A refusal leaves those as they are.
	answered int
	// finished, if set, is called on the loop before the reply leaves.
	finished func()
	// free, if set, is called on the loop when the last reply has left.
	free func()
}

type replyRange struct {
	entry      int // the request's number in its burst
	start, end int
}

// replyKeepBytes is the largest reply buffer that is kept for reuse.
const replyKeepBytes = 64 << 10

func (p *pending) reset() {
	if cap(p.reply) > replyKeepBytes {
		p.reply = nil
	}
	p.reply, p.replies = p.reply[:0], p.replies[:0]
	p.session, p.done, p.slots, p.refuse, p.answered = nil, false, 0, nil, 0
	p.claim.Store(claimOpen)
}

// pipeline holds the replies that cannot leave yet because one before them is
// not there, in the order of the requests. Owned by the session's loop.
type pipeline struct {
	slots []replySlot
	first int // slots before it have left
	bytes int // ready bytes that wait
	tied  int // slots before it leave together, or not yet
}

const (
	// pipelineMax is how many replies a client may be waiting for; its further
	// commands wait until some have come.
	pipelineMax = 1024
	// pipelineBytes is how much the replies under way should come to.
	pipelineBytes = 2 << 20
)

// full says that enough is under way, given the usual size of a reply: work that was
// handed to busy shards brings its replies however slowly the client reads.
func (p *pipeline) full(replySize int) bool {
	waiting := len(p.slots) - p.first
	return waiting >= pipelineMax || waiting*replySize >= pipelineBytes
}

// A replySlot is one reply to come, or a run of bytes that are ready.
type replySlot struct {
	pending *pending
	part    int // index in pending.replies, -1 for all
	drop    bool
	ready   []byte
}

func (p *pipeline) empty() bool { return p.first == len(p.slots) }

// wait adds a slot for the reply of the given request of a burst.
func (p *pipeline) wait(work *pending, entry int, drop bool) {
	part := -1
	for i := work.slots; i < len(work.replies); i++ { // its parts get their slots in order
		if work.replies[i].entry == entry {
			part = i
			break
		}
	}
	work.slots++
	p.slots = append(p.slots, replySlot{pending: work, part: part, drop: drop})
}

// ready adds bytes behind what waits; they are copied.
func (p *pipeline) ready(b []byte) {
	p.bytes += len(b)
	if last := len(p.slots) - 1; last >= p.first && p.slots[last].pending == nil {
		p.slots[last].ready = longcopy.Append(p.slots[last].ready, b)
		return
	}
	p.slots = append(p.slots, replySlot{ready: longcopy.Append(nil, b)})
}

// putBack adds bytes ahead of what waits; they are copied. tie has to follow.
func (p *pipeline) putBack(b []byte) {
	p.bytes += len(b)
	p.slots = slices.Insert(p.slots, p.first, replySlot{ready: longcopy.Append(nil, b)})
}

// tie makes all that waits now leave in one piece.
func (p *pipeline) tie() { p.tied = len(p.slots) }

// advance appends to out whatever may leave now.
func (p *pipeline) advance(out []byte) []byte {
	if p.tied > 0 {
		if slices.ContainsFunc(p.slots[p.first:p.tied], func(sl replySlot) bool { return sl.pending != nil && !sl.pending.done }) {
			return out
		}
		p.tied = 0
	}
	for p.first < len(p.slots) {
		sl := &p.slots[p.first]
		switch work := sl.pending; {
		case work == nil:
			p.bytes -= len(sl.ready)
			out = longcopy.Append(out, sl.ready)
		case !work.done:
			p.compact()
			return out
		default:
			if !sl.drop {
				reply := work.reply
				if sl.part >= 0 {
					reply = reply[work.replies[sl.part].start:work.replies[sl.part].end]
				}
				out = longcopy.AppendOrKeep(out, reply)
				work.session.replies.learnSize(len(reply))
			}
			if work.slots--; work.slots == 0 && work.free != nil {
				work.free()
			}
		}
		*sl = replySlot{}
		p.first++
	}
	p.slots, p.first = p.slots[:0], 0
	return out
}

// compactSlots is how many slots must have left before the others move up, so that
// a pipeline that never runs dry does not grow for ever.
const compactSlots = 256

func (p *pipeline) compact() {
	if p.first < compactSlots || 2*p.first < len(p.slots) {
		return
	}
	kept := copy(p.slots, p.slots[p.first:])
	clear(p.slots[kept:])
	p.slots, p.first = p.slots[:kept], 0
}

// awaitsLocalWork reports whether a reply is outstanding that this node still has to produce.
func (p *pipeline) awaitsLocalWork() bool {
	return slices.ContainsFunc(p.slots[p.first:], func(sl replySlot) bool {
		return sl.pending != nil && !sl.pending.done && !sl.pending.forwarded
	})
}

// completed is called on the session's loop when the work has finished.
func (p *pending) completed() {
	s := p.session
	p.done = true
	s.memory.disengage(p)
	if p.claim.Load() == claimRefused { // it was answered before it came to its shards
		if p.free != nil {
			p.free()
		}
		return
	}
	if p.finished != nil {
		p.finished()
	}
	if !s.closed {
		s.advance()
		return
	}
	// Nobody reads any more; what the work holds is still given back.
	s.pipeline.advance(nil)
	s.cluster.leaveIfDone()
	if s.suspended == waitTransaction {
		s.resume()
	}
}
