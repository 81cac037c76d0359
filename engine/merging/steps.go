package merging

import (
	"cmp"
	"encoding/binary"
	"slices"

	"hyperkv/internal/accounts"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A message takes all that is due of a partition, so transactions arrive whole and in order. But a message is in memory several times, and
// blocks a shard at both ends. So a larger load than accounts.AtomicMessage travels in steps, each with some ranges of keys:
//
//  1. A pass goes once through the ranges. Each step is an ordinary message, changes or whole, that speaks only for its ranges.
//     Writes go on, so a later step may have a later vector.
//  2. The receiver joins the keys, and records that those ranges have seen the vector (ledger.Ahead). A key is always joined by the
//     vector of its own range, so a pass that is cut off leaves a valid state, which is stored and may be sent on.
//  3. After the last step, all ranges have seen the first step's vector, which becomes the partition's. What has been written
//     behind the pass is still on the roll, and makes the next message, or the next pass.
//
// A site whose ranges are ahead sends in ranges too, and names what each has seen beyond the partition. If a pass stalls, the receiver
// relays what it has. If the writer has lost the rest, it claims all its dots once it has those parts (hasAllOwnChanges). If it is gone
// for good, the ranges stay ahead, because nobody knows what it had. Their tombstones are collected all the same (markStalledPass).
//
// A site below dotsLevel knows no ranges: it sends and is sent any load at once, and is sent nothing while ranges are ahead. pieces.go divides a large key.

// A pass is the progress of an outlet through the ranges of one partition. The zero value has not begun.
type pass struct {
	// step has the ranges of the next step. Its To is zero until that is planned.
	step ledger.Ranges
	wish wish
	listing
	// began is the vector of the first step, and beganTick its time.
	began     ledger.Vector
	beganTick int
	// relays says that a pass is due for the sake of ranges that are ahead.
	relays bool
	// divided is the last key that was sent in pieces.
	divided dividedKey
}

// A wish is what a site has asked of the steps of a whole partition: see kindWantInSteps.
type wish uint16

const wishUndivided wish = 1

// rangesMax is how many ranges a step may have, 0 for any number.
func (w wish) rangesMax() int { return int(w >> 1) }

const (
	// atomicNamesMax is how many keys and members are as heavy as accounts.AtomicMessage, however short they are.
	atomicNamesMax = 1 << 16
	// stepParts is how many steps that load would take.
	stepParts = 8
)

// atomicLoad is the greatest load that is sent as one message, beside one key.
func (b *Book) atomicLoad() int {
	if b.atomicBytes > 0 {
		return b.atomicBytes
	}
	return int(accounts.AtomicMessage.OrCeiling(b.engine.MaxMemory()))
}

// plan chooses the ranges of a partition's next message. A second plan takes no more than the first, whose values may have been fetched.
func (o *Outlet) plan(number int) {
	p, to := o.book.partitions[number], o.peers[number]
	if kind := o.nextKind(p); kind != kindChanges && kind != kindWhole {
		if !to.wanted && !o.unlisted.waiting.Has(number) {
			o.endPass(number)
		}
		return
	}
	if to.step.To.IsZero() {
		to.step.To = ledger.End
	}
	if to.step.To = earlier(to.step.To, ledger.Bound{Range: to.listing.to()}); !o.maySendSteps() {
		return
	}
	if most := to.wish.rangesMax(); most > 0 {
		to.step.To = earlier(to.step.To, ledger.Bound{Range: to.step.From.Range + most})
	}
	if bound := o.book.atomicLoad(); !to.step.IsAll() || o.mayExceed(number, bound) {
		to.step.To = o.endOfStep(number, bound)
	}
}

// maySendSteps is false if either site is below dotsLevel. A peer that has ranges ahead sends nothing to such a site, which would never
// get its partition back if it lost its data in the middle of a pass.
func (o *Outlet) maySendSteps() bool { return o.level >= dotsLevel && !o.book.levels.seemsOlder }

// isInPass reports whether some steps of a partition have been sent, and others have not.
func (o *Outlet) isInPass(number int) bool { return !o.peers[number].step.From.IsZero() }

// mayExceed is a quick test whether a load has more than one step, which counts a name as often as it is on the roll.
func (o *Outlet) mayExceed(number, bound int) bool {
	load := 0
	for n := range o.changed.each(number, ledger.AllRanges) {
		if load += o.loadOf(number, bound, n, 1); load > bound/stepParts {
			return true
		}
	}
	return false
}

func earlier(a, b ledger.Bound) ledger.Bound {
	if a.Compare(b) < 0 {
		return a
	}
	return b
}

// endOfStep returns where the planned ranges are to end.
func (o *Outlet) endOfStep(number, bound int) ledger.Bound {
	to := o.peers[number]
	var end ledger.Bound
	load, largest := 0, 0
	for r := (ledger.Ranges{To: to.step.From}); r.To != to.step.To; {
		r = ledger.Ranges{From: r.To, To: earlier(to.step.To, ledger.Bound{Range: r.To.Range + 1})}
		if inKey, isDivided := o.endOfPiece(number, r); isDivided {
			return cmp.Or(end, inKey)
		}
		names := o.changed.peek(o.refs, number, r, to.skipped())
		for o.refs = names.refs; len(names.refs) > 0; {
			first, count := names.name(names.refs[0]), names.countOfKey()
			ofKey := o.loadOf(number, bound, first, count)
			load, largest, names.refs = load+ofKey, max(largest, ofKey), names.refs[count:]
		}
		if end.IsZero() && load > bound/stepParts {
			end = r.To
		}
		if !end.IsZero() && (!to.step.IsAll() || load-largest > bound) {
			return end
		}
	}
	return to.step.To
}

// loadOf estimates the load of so many names of one key, in bytes.
func (o *Outlet) loadOf(number, bound int, first named, count int) int {
	whole, perName := o.peers[number].searched, bound/atomicNamesMax
	load := count * (perName + len(first.key) + len(first.member) + len(first.sent))
	if len(first.sent) > 0 && !whole {
		return load
	}
	k := o.book.open(first.database, first.key, o.book.partitions[number])
	e := k.shallowEntry()
	switch {
	case typeOf(e) == object.String:
		load += shard.WholeBytes(e)
	case e.Exists() && shard.OnDisk(e) && whole:
		return load + shard.WholeBytes(e)
	case e.Exists() && e.IsStub(): // it is loaded, but only its changes are sent
		return load + min(shard.WholeBytes(e), bound/stepParts)
	}
	members, bytes := k.measure(e)
	if whole || members > 1 && len(first.member) == 0 && k.sendsAll(o.peers[number].seen) {
		return load + bytes + max(members-count, 0)*perName
	}
	return load + bytes*min(count, members)/members
}

// sayStep appends the planned step, of changes or of the whole partition.
func (o *Outlet) sayStep(dst []byte, kind byte, p *partition, to *peer) []byte {
	step := to.step
	o.expireBeforeSending(p, step)
	if step.From.IsZero() {
		to.began, to.beganTick = append(to.began[:0], p.seen...), o.book.ticks
	}
	for r := (ledger.Ranges{To: step.From}); r.To != step.To; {
		var ahead ledger.Vector
		if r, ahead = o.nextRanges(p, ledger.Ranges{From: r.To, To: step.To}); !r.IsAll() {
			dst = ahead.Append(r.To.Append(r.From.Append(append(dst, kindRanges))))
		}
		if dst = o.beginMessage(dst, kind, p, p.seen); kind == kindChanges && to.risen == p.risen {
			dst = append(dst, noHorizon)
		} else {
			dst = appendHorizon(dst, o.level, &p.horizon)
		}
		dst, to.risen = o.appendKeys(dst, p, to, r), p.risen
		o.continueAt(p.number, r.To)
	}
	p.expose()
	o.noteGathered()
	if to.step = (ledger.Ranges{From: step.To}); step.To.Range == ledger.RangeCount {
		to.seen.AddAll(to.began)
		to.wanted, to.searched, to.relays, to.wish = false, false, false, 0
		o.leaveWave(to)
		o.endPass(p.number)
	} else if step.To.Range == to.listing.to() {
		o.unlist(p.number)
	}
	if !step.IsAll() {
		o.makeDue(p.number)
	}
	return dst
}

// nextRanges returns the first of some ranges that one message can speak for, and what they have seen beyond the partition. Ranges
// without changes need not say that. Those of a whole partition do, because they remove keys without naming them.
func (o *Outlet) nextRanges(p *partition, r ledger.Ranges) (_ ledger.Ranges, ahead ledger.Vector) {
	if len(p.ahead) == 0 {
		return r, nil
	}
	whole := o.peers[p.number].searched
	switch first := slices.IndexFunc(o.changed.lists(p.number, r, true), func(l nameList) bool { return whole || len(l.names) > 0 }); {
	case first < 0:
	case first > 0:
		r.To = ledger.Bound{Range: r.From.Range + first}
	default:
		var to ledger.Bound
		ahead, to = p.ahead.At(r.From)
		r.To = earlier(r.To, to)
	}
	return r, ahead
}

// ownNameBytesMax is about how many bytes of the receiver's names one step of a whole partition meets.
const ownNameBytesMax = 256 << 10

// appendWant appends the request for a partition that has been searched. The sender cannot know how many keys a step removes here, nor
// that a damaged key is going to be replaced as a whole.
func (in *Inlet) appendWant(dst []byte, number int) []byte {
	var w wish
	if bytes := in.keys.bytesOf(number); bytes > stepParts*ownNameBytesMax {
		w = wish(max(ledger.RangeCount*ownNameBytesMax/bytes, 1) << 1)
	}
	if in.healing.Has(number) || in.behind.Has(number) {
		w |= wishUndivided
	}
	if in.level < dotsLevel || w == 0 {
		return binary.AppendUvarint(append(dst, kindWant), uint64(number))
	}
	return binary.AppendUvarint(binary.AppendUvarint(append(dst, kindWantInSteps), uint64(number)), uint64(w))
}

// learn is step 2 for the message whose keys have been joined. A whole partition removes keys without tombstones, so the floor
// that says so rises together with the partition's vector, whichever site completes that.
func (in *Inlet) learn(p *partition) {
	m := &in.message
	if m.kind == kindWhole && !m.ranges.IsAll() {
		p.floorAhead.AddAll(m.horizon.Floor)
	}
	if p.ahead.Add(m.ranges, m.seen, &p.seen) {
		p.aheadTick, p.aheadMark = in.book.ticks, 0
	}
	if len(p.floorAhead) == 0 {
		return
	}
	if p.horizon.Raise(ledger.Horizon{Floor: p.floorAhead.Intersection(p.seen)}) {
		in.book.risen(p)
	}
	if len(p.ahead) == 0 {
		p.floorAhead = nil
	}
}

// markStalledPass gives out a dot once the ranges that are ahead have stopped growing. A peer learns of that dot only together with
// those ranges, and any other site lacks the floor from when the dot is stable.
func (b *Book) markStalledPass(p *partition) {
	if len(p.ahead) > 0 && p.aheadMark == 0 && p.awaited == nil && b.ticks-p.aheadTick >= stalledTicks {
		p.aheadMark = p.nextDot(b.engine.NowMillis())
		b.store(p)
	}
}

// stalledTicks leaves a relay the time to bring more.
const stalledTicks = 3 * relayTicks

// isStableNote reports whether each dot of a note is stable. One that only its range has seen is stable with the mark.
func (p *partition) isStableNote(n *noted) bool {
	if p.aheadMark == 0 || !p.horizon.Stable.Has(p.aheadMark) {
		return n.within(p.horizon.Stable)
	}
	for d := range n.dots {
		if p.seen.Has(d) && !p.horizon.Stable.Has(d) {
			return false
		}
	}
	return true
}
