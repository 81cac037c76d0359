package merging

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"

	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// An Inlet is the end of a link at which changes arrive.
type Inlet struct {
	book       *Book
	site       uint8
	partitions PartitionSet
	// level is the feature level that the other site has named.
	level int
	// beganMillis is when the link was made. Earlier changes are its backlog.
	beganMillis int64
	// lagging are the partitions that have yet to catch up over this link, and backlogBytes counts the frames until all have.
	lagging      PartitionSet
	backlogBytes int
	// hasLongBacklog reports whether that is more than may wait for a link. Any goroutine reads it.
	hasLongBacklog atomic.Bool
	// reported is up to which news of each partition it has reported.
	reported [slot.Partitions]uint64
	digests  map[int]peerDigest // the last of the other site

	// Partitions that are to be taken whole are first missed, then searched for the keys that they have here, and
	// then asked for. healing are those of them that have differed.
	missed  waves
	healing PartitionSet
	// awaitedCount counts all of them. Any goroutine reads it.
	awaitedCount atomic.Int32
	search       *search
	keys         roll
	// behind are the partitions whose changes are skipped until they have come whole, and asking paces the requests for those.
	// unreadable are the keys of the frame that could not be loaded. See unreadable.go.
	behind     PartitionSet
	asking     pacing
	unreadable unreadableKeys
	// paged are the partitions in which the frame has keys that are paged: see paged.go.
	paged   PartitionSet
	refused refusal

	message message
	key     keyMessage
	// before is what the partition had seen before the message.
	before ledger.Vector
	// unstored is the partition of the last message, until that is stored. One step may have many messages.
	unstored *partition
	// checked are those of Check, which needs no turn.
	checked struct {
		message message
		key     keyMessage
		keys    []checkedKey // of the frame
		needs   shard.Needs
		whole   []wholeRanges // that it has, if there is a storage backend
		// noRoom is why the disk cannot take so many bytes of values, nil as a rule, and noMemory is the same for memory. See full.go.
		noRoom, noMemory error
		frameBytes       int
		// middle is where the first message of the frame's second half begins, or else the last. It is 0 if there is only one.
		middle int
	}
	taken int // of these
}

// wholeRanges are ranges of a partition that come whole.
type wholeRanges struct {
	partition int
	ranges    ledger.Ranges
}

// A checkedKey is what is needed to bring a key near ahead of its merge.
type checkedKey struct {
	database, partition int
	hash                uint64
}

// NewInlet makes one for some of the Book's partitions, and a site that has named a feature level. Its first Report begins the link.
func (b *Book) NewInlet(site, level int, partitions PartitionSet) *Inlet {
	in := &Inlet{book: b, site: uint8(site), partitions: partitions, lagging: partitions, beganMillis: b.engine.NowMillis(), digests: map[int]peerDigest{}}
	b.inlets, in.level = append(b.inlets, in), level
	b.noteLevel(site, level, partitions)
	return in
}

// Close ends it.
func (in *Inlet) Close() {
	b := in.book
	b.inlets = slices.DeleteFunc(b.inlets, func(other *Inlet) bool { return other == in })
	for _, p := range b.mine {
		if p.awaited == in {
			p.awaited = nil
		}
	}
}

// Report appends a frame for the Outlet at the other end if there is something to say, and says whether it is to be called again at once.
// Otherwise that is done at each tick.
func (in *Inlet) Report(dst []byte) (frame []byte, more bool) {
	before := len(dst)
	dst = binary.LittleEndian.AppendUint64(dst, in.book.token)
	empty := len(dst)
	dst = in.searchOn(dst)
	for number := range in.partitions.All {
		if p := in.book.partitions[number]; in.reported[number] != p.news {
			dst, in.reported[number] = in.appendReport(dst, p), p.news
		}
	}
	if len(dst) == empty {
		dst = dst[:before]
	}
	return dst, in.search != nil
}

func (in *Inlet) appendReport(dst []byte, p *partition) []byte {
	at := len(dst)
	dst = appendVectors(binary.AppendUvarint(append(dst, kindReport), uint64(p.number)), in.level, p.seen, p.progress.Closed, p.horizon.Floor)
	if len(p.ahead) > 0 && in.level >= dotsLevel {
		dst[at] = kindReportAhead
		dst = p.ahead.Any().Append(dst)
	}
	return dst
}

// searchOn takes a step of the search for missed partitions, and appends the requests for those that are searched.
func (in *Inlet) searchOn(dst []byte) []byte {
	bytesMax := in.book.waveBytesFor(in.partitions)
	if in.search == nil {
		if in.missed.waiting.IsEmpty() || bytesMax > 0 && in.keys.bytes > bytesMax/2 {
			return dst
		}
		in.search = in.missed.nextWhole()
	}
	more := in.search.step(in.book, &in.keys, nil)
	if in.missed.trim(&in.search.whole, &in.keys, bytesMax); !more {
		for number := range in.search.whole.All {
			dst = in.appendWant(dst, number)
		}
		in.search = nil
	}
	return dst
}

// Check says what is wrong with a frame of the Outlet at the other end. It needs no turn, and belongs to one goroutine.
func (in *Inlet) Check(frame []byte) error {
	if !shard.AffordsBytes(2 * len(frame)) {
		return resp.ErrNoMemory
	}
	r, m, key := ledger.Reader{Bytes: frame}, &in.checked.message, &in.checked.key
	if in.checked.keys = in.checked.keys[:0]; cap(in.checked.keys) > 4*batchMembers {
		in.checked.keys = nil
	}
	set := in.book.engine.Shards
	in.checked.noRoom, in.checked.frameBytes = in.book.engine.VolumeRefusal(len(frame)), len(frame)
	in.checked.noMemory = in.book.engine.PeerMemoryRefusal(len(frame))
	in.checked.needs.Reset()
	in.checked.whole, in.checked.middle = in.checked.whole[:0], 0
	names := 0
	for r.Word(); r.More(); {
		if at := len(frame) - len(r.Bytes); at > tokenBytes && in.checked.middle < len(frame)/2 {
			in.checked.middle = at
		}
		m.read(&r)
		r.Require(in.partitions.Has(m.partition))
		if whole := (wholeRanges{m.partition, m.ranges}); m.kind == kindWhole && in.book.mayReadDisk() && r.Err() == nil && !slices.Contains(in.checked.whole, whole) {
			in.checked.whole = append(in.checked.whole, whole)
		}
		if !m.ranges.IsAll() && r.Err() == nil {
			if err := in.book.engine.CheckLevel(dotsLevel); err != nil {
				return fmt.Errorf("a partition in steps: %w", err)
			}
		}
		for m.hasKeys() && key.read(&r) {
			if err := key.check(m, in.book.engine.Config().Databases); err != nil {
				return err
			}
			if err := key.admit(in.book.engine); err != nil {
				return err
			}
			in.checked.keys = append(in.checked.keys, checkedKey{key.database, m.partition, key.hash})
			if in.book.mayReadDisk() {
				portion, members := key.portion(m)
				in.checked.needs.AddPortion(set, key.database, key.key, portion, members)
				names += 1 + len(key.members)
			}
		}
	}
	if names > pagedNamesMax {
		in.checked.needs.Widen()
	}
	return r.Err()
}

// Take takes the frame that has passed Check last. A partition's keys and its vector are in one unit, or a restart would
// revive replaced writes. Take returns the time of the last change that it has of the other site, 0 if there is none.
func (in *Inlet) Take(frame []byte) (millis int64, err error) {
	b := in.book
	c := &b.runner
	c.BeginClient(&b.client, &b.reply)
	c.MakeRoom()
	in.loadNeeds(frame)
	b.sender, in.taken = in.site, 0
	r := ledger.Reader{Bytes: frame}
	for token := r.Word(); r.More() && err == nil; {
		c.BeginUnit()
		b.merging = true
		err = in.takeUnit(&r, token, &millis)
		in.storeUnless(nil)
		b.merging = false
		c.EndUnit()
	}
	in.countBacklog(len(frame))
	if millis > c.Clock+skewMillis {
		b.counts.Early++
	}
	if cap(frame) > 2*frameBytesMin && cap(frame) > BufferBytes(b.engine.MaxMemory(), in.partitions) { // reused slices would keep the frame in memory
		in.key, in.checked.key, in.checked.keys, in.checked.needs = keyMessage{}, keyMessage{}, nil, nil
		b.renewScratch()
	}
	b.trimScratch()
	return millis, err
}

// unitBytes is from how many bytes of a frame on a unit takes no more partitions. The copies of its effects then fit into the memory
// that a shard.Call keeps, and stay in the processor's cache.
const unitBytes = 8 << 10

// takeUnit takes the next messages of a frame, and raises millis to the time of their last change.
func (in *Inlet) takeUnit(r *ledger.Reader, token uint64, millis *int64) (err error) {
	b, m := in.book, &in.message
	for end := len(r.Bytes) - unitBytes; r.More() && len(r.Bytes) > end && err == nil; {
		m.read(r)
		p := b.partitions[m.partition]
		if in.storeUnless(p); in.level < dotsLevel {
			p.widen()
		}
		switch m.kind {
		case kindChanges:
			isNews := !p.seen.Covers(m.seen.Of(in.site))
			if err = in.takeChanges(r, p, token); isNews && !in.skips(p) {
				*millis = max(*millis, ledger.DotOf(0, m.seen.Last(in.site)).Millis())
			}
		case kindWhole:
			err = in.takeWhole(r, p, token)
		case kindOffer:
			in.takeOffer(p)
		case kindDigest, kindFullDigest:
			in.digests[p.number] = peerDigest{seen: slices.Clone(m.seen), sum: m.sum, isFull: m.kind == kindFullDigest}
		}
		hasAll := err == nil && m.hasKeys() && m.ranges.To.Range == ledger.RangeCount && !in.skips(p)
		if hasAll && p.writer.Life() != 0 && !slices.Contains(p.passedBy, in.site) {
			p.passedBy = append(p.passedBy, in.site)
		}
		if hasAll || err == nil && m.kind != kindOffer && m.ranges.IsAll() && p.seen.Covers(m.seen) {
			b.noteCopy(in.site, p)
			in.lagging.Remove(p.number)
		}
	}
	return err
}

// skips reports whether the link has left out changes of a partition, and so takes no later ones.
func (in *Inlet) skips(p *partition) bool {
	return in.behind.Has(p.number) || in.refused.partitions.Has(p.number)
}

// skewMillis is how far the clock of another site may be ahead before that is counted.
const skewMillis = 5000

func (in *Inlet) takeChanges(r *ledger.Reader, p *partition, token uint64) error {
	m := &in.message
	if p.seen.Covers(m.seen) {
		for in.next(r) {
		}
		in.hear(p, token)
		return nil
	}
	if m.hasHorizon && in.book.levels.seemsOlder {
		m.horizon.Narrow(p.seen)
	}
	if !m.seen.Covers(p.horizon.Floor) || m.hasHorizon && !p.seen.Covers(m.horizon.Floor) {
		return ErrStale
	}
	if in.behind.Has(p.number) || len(in.unreadable[p.number]) > 0 {
		in.fallBehind(r, p)
		return nil
	}
	if in.paged.Has(p.number) {
		in.joinPaged(r, p, token)
	} else if in.joinChanges(r, p, token) {
		in.finish(p)
	}
	return nil
}

// joinChanges joins the keys of a message, and reports false if it has refused them.
func (in *Inlet) joinChanges(r *ledger.Reader, p *partition, token uint64) bool {
	if in.refuses(r, p, takenNames{}) {
		return false
	}
	in.recoverRemovals(p)
	in.hear(p, token)
	x := meeting{Meeting: in.meet(p)}
	for in.next(r) {
		k := in.book.openHashed(in.key.database, in.key.key, in.key.hash, p)
		if in.meetKey(k, &x); k.isCache {
			in.mergeInCache(k, &x)
		} else {
			k.mergeChange(&in.key, &x)
		}
		if !k.shard.MayUndo() {
			k.runner.CompactUnit()
		}
	}
	return true
}

// next reads the next key of a message, if it has another, and has the memory of those behind it brought near.
func (in *Inlet) next(r *ledger.Reader) bool {
	if !in.key.read(r) {
		return false
	}
	const near = 16
	if c := &in.book.reader; in.taken%near == 0 {
		some := in.checked.keys[in.taken:min(in.taken+near, len(in.checked.keys))]
		for _, k := range some {
			c.Prefetch(k.database, nil, k.hash)
		}
		for _, k := range some {
			c.PrefetchRecord(k.database, nil, k.hash)
		}
	}
	if keys, next := in.checked.keys, in.taken+partitionsAhead; next < len(keys) && keys[next].partition != keys[next-1].partition {
		in.book.prefetchForMerge(keys[next].partition)
	}
	in.taken++
	return true
}

func (in *Inlet) meet(p *partition) ledger.Meeting {
	in.before = append(in.before[:0], p.seen...)
	return ledger.Meeting{Mine: in.before, Theirs: in.message.seen}
}

// hear takes in what the message says of the other site.
func (in *Inlet) hear(p *partition, token uint64) {
	b, m := in.book, &in.message
	if m.hasHorizon && p.seen.Covers(m.horizon.Floor) && p.horizon.Raise(m.horizon) {
		b.risen(p)
	}
	for _, o := range b.outlets { // so that it is not sent back what it has sent
		if to := o.peers[p.number]; to != nil && o.site == in.site && o.heard && o.token == token {
			to.seen.AddAll(m.common)
		}
	}
}

func (in *Inlet) finish(p *partition) {
	in.learn(p)
	p.changes++
	p.news++
	p.merges++
	in.unstored = p
}

// storeUnless stores the partition of the last message, unless the unit goes on with that.
func (in *Inlet) storeUnless(next *partition) {
	if in.unstored != nil && in.unstored != next {
		in.book.store(in.unstored)
		in.unstored = nil
	}
}
