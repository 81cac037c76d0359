package merging

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// An Outlet is the end of a link at which changes leave.
type Outlet struct {
	book       *Book
	site       uint8
	partitions PartitionSet
	wake       func()
	// level is the feature level that the other site has named.
	level int
	// token is that of the Book at the other end, once heard says that it has reported.
	token uint64
	heard bool
	peers [slot.Partitions]*peer

	// changed has the names of all that the other site may lack, once search is over.
	changed  roll
	search   *search
	searched int   // bytes that searches have put on the roll
	stepTick int   // when the search has last taken a step
	asked    waves // whole, and not searched for yet
	unlisted waves // see unlisted.go
	// listingTick is when the last search for those has begun, and nextListingTick until when the next one waits.
	listingTick, nextListingTick int
	// wave counts the partitions that are searched, and not sent yet.
	wave      int
	transfers bool // see Transfers
	// isInsideKey is that of IsInsideKey.
	isInsideKey bool
	// backlogBytes is how much the roll may have at a tick, beside what was searched: see limitRoll.
	backlogBytes int
	due          []int        // partitions of which there is something to say
	isDue        PartitionSet // the same
	// sorted is how many of due keep their places until they are sent, so that no partition waits for ever.
	sorted int
	// needs are the keys of the first fetched of those, where values are on disk.
	needs      shard.Needs
	fetched    int
	plansAgain bool // see lookAhead
	// postponed are the partitions that wait for the next tick, as for an unreadable value, and leftOut the keys that say skips. See unreadable.go.
	postponed PartitionSet
	leftOut   unreadableKeys

	// awaitsReport says that changes were gathered since the last report, for silentTicks. See holdsBack.
	awaitsReport bool
	silentTicks  int
	mayProbe     bool

	// mayHoldOverdue is that of the Book, as of the beginning of this Gather.
	mayHoldOverdue bool

	// refs and names are the memory of appendKeys.
	refs  []nameRef
	names []named
}

// A peer is what an outlet knows of a partition at the other site.
type peer struct {
	// seen is what it has, or is going to have when all has arrived.
	seen, floor ledger.Vector
	// owed is what this site had seen owedTicks ago.
	owed      ledger.Vector
	owedTicks int
	// risen and digests are as far as the partition had counted when its horizon and its digest were sent.
	risen, digests uint64
	// merges is the same for when its roll was last empty: what a roll has to be sent holds until a merge.
	merges  uint64
	offer   bool
	isAhead bool // by its last report
	// wanted says that it has asked for all of it, and searched that the roll has all.
	wanted, searched bool
	inWave           bool // it counts for Outlet.wave
	pass
	room [3]vectorRoom // of seen, floor and began
}

// skipped are the dots whose names are not sent, nil if all are.
func (to *peer) skipped() ledger.Vector {
	if to.searched {
		return nil
	}
	return to.seen
}

// ErrStale is why a link cannot go on. Another one can.
var ErrStale = errors.New("it has sent changes that were made without tombstones that are collected here")

// NewOutlet makes one for some of the Book's partitions, and a site that has named a feature level. wake says that Gather may have
// something; it is called under the turn, and must not block.
func (b *Book) NewOutlet(site, level int, partitions PartitionSet, wake func()) *Outlet {
	o := &Outlet{book: b, site: uint8(site), partitions: partitions, wake: wake, unlisted: waves{waiting: partitions}}
	peers := make([]peer, 0, partitions.Len())
	for number := range partitions.All {
		peers = append(peers, peer{})
		to := &peers[len(peers)-1]
		o.peers[number], to.seen, to.floor, to.began = to, to.room[0][:0], to.room[1][:0], to.room[2][:0]
	}
	o.backlogBytes = b.backlogBytesFor(partitions)
	b.outlets, o.level = append(b.outlets, o), level
	b.noteLevel(site, level, partitions)
	return o
}

// Close ends it.
func (o *Outlet) Close() {
	o.book.outlets = slices.DeleteFunc(o.book.outlets, func(other *Outlet) bool { return other == o })
	o.book.reviewLevels()
}

// sentParts is the part of its bound up to which a roll also takes values. A roll that is longer waits for a slow or silent peer.
const sentParts = 4

// note puts a name on the roll. hash is that of its key.
func (o *Outlet) note(number int, n *named, hash uint64, own bool) {
	if !o.partitions.Has(number) || o.unlisted.waiting.Has(number) || o.asked.waiting.Has(number) || !o.peers[number].lists(hash) {
		return
	}
	if !own {
		switch p, to := o.book.partitions[number], o.peers[number]; {
		case to.wanted:
		case to.seen.Has(n.dot):
			return
		case p.awaited != nil && p.floorAhead.Has(n.dot):
			to.step = ledger.Ranges{}
			o.unlist(number)
			return
		}
	}
	if o.changed.bytes > o.backlogBytes/sentParts {
		n = &named{dot: n.dot, database: n.database, key: n.key, member: n.member}
	}
	if o.changed.addHashed(number, n, hash); own {
		o.makeDue(number)
	}
}

func (o *Outlet) makeDue(number int) {
	if !o.isDue.Has(number) {
		o.isDue.Add(number)
		if o.due = append(o.due, number); len(o.due) == 1 {
			o.wake()
		}
	}
}

// Hear takes a frame of the Inlet at the other end.
func (o *Outlet) Hear(frame []byte) error {
	r := ledger.Reader{Bytes: frame}
	o.token = r.Word()
	o.endSilence()
	for r.More() {
		kind, number := r.Byte(), r.Number(slot.Partitions-1)
		to := o.peers[number]
		if r.Require(to != nil && (kind == kindReport || kind == kindReportAhead || kind == kindWant || kind == kindWantInSteps)); r.Err() != nil {
			break
		}
		if kind == kindWant || kind == kindWantInSteps {
			if to.wanted, to.step, to.wish = true, (ledger.Ranges{}), 0; kind == kindWantInSteps {
				to.wish = wish(r.Number(math.MaxUint16))
			}
			o.unlisted.waiting.Remove(number)
			o.unlist(number)
			o.wake()
			continue
		}
		p := o.book.partitions[number]
		if o.level < dotsLevel {
			p.widen()
		}
		report, wasAway := p.report(o.site), o.book.isAway(p, o.site)
		if report == nil {
			p.reports = append(p.reports, ledger.Report{Site: o.site})
			report = p.report(o.site)
		}
		report.Seen, report.Closed, to.floor = r.Vector(report.Seen), r.Vector(report.Closed), r.Vector(to.floor)
		if report.Ahead, to.isAhead = nil, kind == kindReportAhead; to.isAhead {
			report.Ahead = r.Vector(nil)
		}
		if r.Err() != nil {
			*report = ledger.Report{Site: o.site}
		}
		if wasAway && !o.book.isAway(p, o.site) {
			o.book.sweeps.wanted = true
		}
		if to.seen.AddAll(report.Seen); !o.heard { // it may have lost what it had reported before
			p.progress.Withdraw()
			o.makeDue(number)
		}
		if r.Err() == nil {
			o.book.reviewCopy(o.site, p)
			o.book.noteDelivery(p, report.Seen)
		}
	}
	r.Require(o.heard || len(o.due) == o.partitions.Len())
	if r.Err() != nil || o.heard {
		return r.Err()
	}
	o.heard = true
	return o.judgeAdoption()
}

// relayTicks is after how many ticks a site is sent what others should have sent it.
const relayTicks = 3

// tick finds what is to be said without a change of this site.
func (o *Outlet) tick() {
	if o.backlogBytes = o.book.backlogBytesFor(o.partitions); !o.heard {
		return
	}
	o.countSilence()
	if o.limitRoll(); o.search == nil && o.awaitsSearch() {
		o.wake()
	}
	for number := range o.partitions.All {
		p, to := o.book.partitions[number], o.peers[number]
		if o.book.reviewCopy(o.site, p); o.changed.bytes > 0 && !o.isDue.Has(number) && !to.wanted {
			o.changed.prune(number, to.seen)
			o.unlistRelayed(number)
		}
		if o.changed.bytes == 0 || o.changed.bytesOf(number) == 0 {
			to.merges = p.merges
		}
		if to.owedTicks++; to.seen.Covers(to.owed) {
			to.owed, to.owedTicks = append(to.owed[:0], p.seen...), 0
		}
		to.offer = !to.wanted && to.owedTicks%relayTicks == 1 && !to.seen.Covers(p.horizon.Floor) &&
			(o.level >= dotsLevel || p.seen.Covers(to.floor)) // see takesFirst
		to.relays = len(p.ahead) > 0 && (to.relays || to.beganTick <= p.aheadTick && o.book.ticks-p.aheadTick >= relayTicks)
		if to.offer || to.relays || o.postponed.Has(number) || to.owedTicks >= relayTicks || to.digests != p.digest.published {
			o.makeDue(number)
		}
	}
}

// Gather appends a frame if there is something to send, and says whether it is to be called again without a wake.
// It stops before a partition whose values are on disk, and sends that the next time: see Needs.
func (o *Outlet) Gather(dst []byte) (frame []byte, more bool) {
	fetched := o.fetched
	o.needs, o.fetched = nil, 0
	if !o.heard || !o.isListing() && o.holdsBack() {
		return dst, false
	}
	defer func() {
		o.transfers = o.wave > 0 || o.book.mayReadDisk() && slices.ContainsFunc(o.due, o.isInPass) || !o.asked.waiting.IsEmpty() || o.search != nil && !o.search.whole.IsEmpty()
		o.isInsideKey = len(o.due) > 0 && o.staysWith(o.due[0])
	}()
	if o.searchOn(); o.isListing() {
		return dst, true
	}
	frame = binary.LittleEndian.AppendUint64(dst, o.book.token)
	empty, done := len(frame), 0
	if o.sorted == 0 { // both ends then walk their partitions' memory in one direction
		slices.Sort(o.due)
		o.sorted = len(o.due)
	}
	o.mayHoldOverdue = len(o.due) > 0 && o.book.mayHoldOverdue()
	for frameBytes, isFull := o.frameBytes(), false; done < len(o.due) && !isFull; done++ {
		if o.plan(o.due[done]); done >= fetched && o.lookAhead(o.due[done:]) {
			break
		}
		if next := done + partitionsAhead; next < len(o.due) {
			o.prefetchForGather(o.due[next])
		}
		p, to := o.book.partitions[o.due[done]], o.peers[o.due[done]]
		if done < fetched {
			frame = o.sayOrPostpone(frame, p, to)
		} else {
			frame = o.say(frame, p, to)
		}
		isFull = len(frame)-empty >= frameBytes || !to.step.From.IsZero()
		if o.staysWith(p.number) && o.isDue.Has(p.number) { // it keeps its place, instead of the last
			o.due = o.due[:done+1+len(slices.DeleteFunc(o.due[done+1:], func(number int) bool { return number == p.number }))]
			break
		}
	}
	o.book.trimScratch()
	o.sorted = max(o.sorted-done, o.fetched, 0)
	if o.due = o.due[:copy(o.due, o.due[done:])]; len(frame) == empty {
		frame = dst
	}
	o.searched = min(o.searched, o.changed.bytes)
	return frame, len(o.due) > 0 || o.search != nil || o.awaitsSearch()
}

// nextKind is that of the message which is due of a partition, 0 for none. A digest may follow one with keys.
func (o *Outlet) nextKind(p *partition) byte {
	switch to := o.peers[p.number]; {
	case o.book.holdsAdoption(p):
		return 0
	case to.searched:
		return kindWhole
	case to.wanted:
		return 0
	case !to.seen.Covers(p.horizon.Floor):
		if to.offer {
			return kindOffer
		}
		return 0
	case o.unlisted.waiting.Has(p.number):
		return 0
	case to.seen.Covers(p.seen) && !to.relays || !p.seen.Covers(to.floor): // in the second case this site is offered the partition
		return kindDigest
	}
	return kindChanges
}

// say appends what is to be said of a partition, which has been planned.
func (o *Outlet) say(dst []byte, p *partition, to *peer) []byte {
	o.isDue.Remove(p.number)
	o.postponed.Remove(p.number)
	switch kind := o.nextKind(p); {
	case kind == 0:
		return dst
	case kind == kindOffer:
		to.offer = false
		return appendVectors(o.beginMessage(dst, kindOffer, p, p.seen), o.level, p.horizon.Settled, p.horizon.Floor)
	case kind == kindDigest:
	case o.level < dotsLevel && len(p.ahead) > 0:
		o.postpone(p, to)
		return dst
	default:
		dst = o.sayStep(dst, kind, p, to)
	}
	return o.appendDigest(dst, p, to)
}

// postpone leaves a partition to the next tick.
func (o *Outlet) postpone(p *partition, to *peer) {
	o.isDue.Remove(p.number)
	o.postponed.Add(p.number)
	o.leaveWave(to) // or no other wave would begin
}

func (o *Outlet) beginMessage(dst []byte, kind byte, p *partition, seen ledger.Vector) []byte {
	return appendVectors(binary.AppendUvarint(append(dst, kind), uint64(p.number)), o.level, seen)
}

func (o *Outlet) leaveWave(to *peer) {
	if to.inWave {
		to.inWave = false
		o.wave--
	}
}

func (o *Outlet) appendDigest(dst []byte, p *partition, to *peer) []byte {
	if d := &p.digest; to.digests != d.published {
		kind, level := byte(kindFullDigest), min(o.level, topology.Level)
		if level < documentLevel || o.book.levels.withholds(p.number, level) {
			kind, level = kindDigest, topology.LevelFirst
		}
		dst, to.digests = binary.LittleEndian.AppendUint64(o.beginMessage(dst, kind, p, d.seen), d.sumAt(level)), d.published
	}
	return dst
}

// appendKeys appends what a peer lacks of the keys in some ranges of the roll, or all of those keys if it is sent the partition whole.
func (o *Outlet) appendKeys(dst []byte, p *partition, to *peer, ranges ledger.Ranges) []byte {
	seen, fresh := to.skipped(), to.merges == p.merges
	if ranges.IsAll() {
		to.merges = p.merges
	}
	mayBeAhead := !ranges.IsAll() || to.isAhead
	o.book.key.to = recipient{seen: seen, whole: to.searched, mayBeAhead: mayBeAhead, level: o.level}
	taken := o.changed.take(o.refs, p.number, ranges, seen)
	if o.refs = taken.refs; cap(o.refs) > batchMembers {
		o.refs = nil
	}
	names := o.names
	for len(taken.refs) > 0 {
		names = taken.nextKey(names[:0])
		switch first := &names[0]; {
		case o.leftOut != nil && o.leftOut.has(o.book.open(first.database, first.key, p)):
		case pieceOf(&ranges, first.database, first.key) != piece{}:
			dst = o.book.open(first.database, first.key, p).appendPiece(dst, pieceOf(&ranges, first.database, first.key), names, &to.divided)
		case to.searched:
			dst = o.book.open(first.database, first.key, p).appendWhole(dst)
		case fresh && !mayBeAhead && !slices.ContainsFunc(names, func(n named) bool { return len(n.sent) == 0 || o.book.key.to.cannotRead(n.member) }):
			dst = appendSent(dst, names)
		default:
			dst = o.book.open(first.database, first.key, p).appendNews(dst, names, seen)
		}
	}
	if o.names = names; cap(names) > batchMembers || taken.bytes > frameBytesMax { // they would keep a long roll in memory
		o.names = nil
	}
	return append(dst, endOfKeys)
}
