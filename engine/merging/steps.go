package merging

import (
	"encoding/binary"
	"slices"

	"hyperkv/internal/accounts"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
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
// for good, the ranges stay ahead, because nobody knows what it had.
//
// A site below dotsLevel knows no ranges: it is sent any load at once, and nothing while ranges are ahead. One key is never divided.

// A pass is the progress of an outlet through the ranges of one partition. The zero value has not begun.
type pass struct {
	// step has the ranges of the next step. Its To is 0 until that is planned.
	step ledger.Ranges
	// rangesMax is how many ranges the receiver takes in one step, 0 for any number.
	rangesMax int
	// began is the vector of the first step, and beganTick its time.
	began     ledger.Vector
	beganTick int
	// relays says that a pass is due for the sake of ranges that are ahead.
	relays bool
}

const (
	// atomicNamesMax is how many keys and members are as heavy as accounts.AtomicMessage, however short they are.
	atomicNamesMax = 1 << 16
	// stepParts is how many steps that load would take.
	stepParts = 8
)

// atomicLoad is the greatest load that is sent as one message, beside one key of any size.
func (b *Book) atomicLoad() int {
	if b.atomicBytes > 0 {
		return b.atomicBytes
	}
	return int(accounts.AtomicMessage.OrCeiling(b.engine.MaxMemory()))
}

// plan chooses the ranges of a partition's next message. A second plan takes no more than the first, whose values may have been fetched.
func (o *Outlet) plan(number int) {
	p, to := o.book.partitions[number], o.peers[number]
	if kind := to.nextKind(p); kind != kindChanges && kind != kindWhole {
		to.step = ledger.Ranges{}
		return
	}
	if to.step.To == 0 {
		to.step.To = ledger.RangeCount
	}
	if o.level < dotsLevel {
		return
	}
	if to.rangesMax > 0 {
		to.step.To = min(to.step.To, to.step.From+to.rangesMax)
	}
	if bound := o.book.atomicLoad(); to.step != ledger.AllRanges || o.mayExceed(number, bound) {
		to.step.To = o.endOfStep(number, bound)
	}
}

// mayExceed is a quick test, which counts a name as often as it is on the roll.
func (o *Outlet) mayExceed(number, bound int) bool {
	load := 0
	for n := range o.changed.each(number, ledger.AllRanges) {
		if load += o.loadOf(number, bound, n, 1); load > bound {
			return true
		}
	}
	return false
}

// endOfStep returns where the planned ranges are to end.
func (o *Outlet) endOfStep(number, bound int) int {
	to := o.peers[number]
	load, largest, end := 0, 0, 0
	for at := to.step.From; at < to.step.To; at++ {
		names := o.changed.peek(o.refs, number, ledger.Ranges{From: at, To: at + 1}, to.skipped())
		for o.refs = names.refs; len(names.refs) > 0; {
			first, count := names.name(names.refs[0]), names.countOfKey()
			ofKey := o.loadOf(number, bound, first, count)
			load, largest, names.refs = load+ofKey, max(largest, ofKey), names.refs[count:]
		}
		if end == 0 && load > bound/stepParts {
			end = at + 1
		}
		if end > 0 && (to.step != ledger.AllRanges || load-largest > bound) {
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
	k := o.book.open(first.database, first.key, nil)
	e := k.shallowEntry()
	switch {
	case !e.Exists():
		return load
	case e.IsString() || whole && shard.OnDisk(e):
		return load + shard.WholeBytes(e)
	case shard.OnDisk(e): // it is loaded, but only its changes are sent
		return load + min(shard.WholeBytes(e), bound/stepParts)
	}
	members := max(e.Type().Layout().Len(k.collection(k.database, e.Type()), k.reader.Limits(), k.reader.Now), 1)
	if whole {
		return load + e.ValueBytes() + members*perName
	}
	return load + e.ValueBytes()*min(count, members)/members
}

// sayStep appends the planned step, of changes or of the whole partition.
func (o *Outlet) sayStep(dst []byte, kind byte, p *partition, to *peer) []byte {
	step := to.step
	o.expireBeforeSending(p, step)
	if step.From == 0 {
		to.began, to.beganTick = append(to.began[:0], p.seen...), o.book.ticks
	}
	for r := (ledger.Ranges{To: step.From}); r.To < step.To; {
		var ahead ledger.Vector
		if r, ahead = o.nextRanges(p, ledger.Ranges{From: r.To, To: step.To}); r != ledger.AllRanges {
			dst = ahead.Append(binary.AppendUvarint(binary.AppendUvarint(append(dst, kindRanges), uint64(r.From)), uint64(r.To)))
		}
		if dst = o.beginMessage(dst, kind, p, p.seen); kind == kindChanges && to.risen == p.risen {
			dst = append(dst, noHorizon)
		} else {
			dst = appendHorizon(dst, o.level, &p.horizon)
		}
		dst, to.risen = o.appendKeys(dst, p, to, r), p.risen
	}
	p.expose()
	o.noteGathered()
	if to.step = (ledger.Ranges{From: step.To}); step.To == ledger.RangeCount {
		to.seen.AddAll(to.began)
		to.wanted, to.searched, to.relays, to.step, to.rangesMax = false, false, false, ledger.Ranges{}, 0
		o.leaveWave(to)
	}
	if step != ledger.AllRanges {
		o.makeDue(p.number)
	}
	return dst
}

// nextRanges returns the first of some ranges that one message can speak for, and what they have seen beyond the partition. Ranges
// without names need not say that.
func (o *Outlet) nextRanges(p *partition, r ledger.Ranges) (_ ledger.Ranges, ahead ledger.Vector) {
	if len(p.ahead) == 0 {
		return r, nil
	}
	switch first := slices.IndexFunc(o.changed.lists(p.number, r, true), func(l nameList) bool { return len(l.names) > 0 }); {
	case first < 0:
	case first > 0:
		r.To = r.From + first
	default:
		var to int
		ahead, to = p.ahead.At(r.From)
		r.To = min(r.To, to)
	}
	return r, ahead
}

// ownNameBytesMax is about how many bytes of the receiver's names one step of a whole partition meets.
const ownNameBytesMax = 256 << 10

// appendWant appends the request for a partition that has been searched. The sender cannot know how many keys a step removes here.
func (in *Inlet) appendWant(dst []byte, number int) []byte {
	bytes := in.keys.bytesOf(number)
	if in.level < dotsLevel || bytes <= stepParts*ownNameBytesMax {
		return binary.AppendUvarint(append(dst, kindWant), uint64(number))
	}
	dst = binary.AppendUvarint(append(dst, kindWantInSteps), uint64(number))
	return binary.AppendUvarint(dst, uint64(max(ledger.RangeCount*ownNameBytesMax/bytes, 1)))
}

// seenOf appends to an empty vector what a key with a hash has seen, given the partition's vector.
func (p *partition) seenOf(dst, common ledger.Vector, hash uint64) ledger.Vector {
	dst = append(dst, common...)
	ahead, _ := p.ahead.At(ledger.RangeOf(hash))
	dst.AddAll(ahead)
	return dst
}

// seen is what the key has seen by now.
func (k *key) seen() ledger.Vector {
	return k.partition.seenOf(nil, k.partition.seen, k.reader.FirstHash)
}

// learn is step 2 for the message whose keys have been joined. A whole partition removes keys without tombstones, so the floor
// that says so rises together with the partition's vector, whichever site completes that.
func (in *Inlet) learn(p *partition) {
	m := &in.message
	if m.kind == kindWhole && m.ranges != ledger.AllRanges {
		p.floorAhead.AddAll(m.horizon.Floor)
	}
	if p.ahead.Add(m.ranges, m.seen, &p.seen) {
		p.aheadTick = in.book.ticks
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
