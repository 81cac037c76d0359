package merging

import (
	"fmt"
	"slices"
	"strconv"
	"sync"

	"hyperkv/internal/slot"
	"hyperkv/shard/ledger"
)

// A partition is the keys that share a vector.
type partition struct {
	number   int
	seen     ledger.Vector
	horizon  ledger.Horizon
	room     [2]vectorRoom // of seen and of the floor
	progress ledger.Progress
	// ahead is what some ranges have seen beyond that, and floorAhead is their floor. It has last grown at aheadTick. See steps.go.
	ahead      ledger.Ahead
	floorAhead ledger.Vector
	aheadTick  int
	// aheadMark is a dot that this site has given out since, 0 if there is none: see markStalledPass.
	aheadMark ledger.Dot
	// passedBy are the sites that have sent all that they had, also ahead, since the book was opened. Life 0 needs none.
	passedBy []uint8
	// reports are the last of each site since the book was opened.
	reports []ledger.Report

	// isNew says that its shard began without data, and has yet to get its first copy.
	isNew    bool
	adoption adoption
	// writer gives out numbers above begun, in a span that begins after spanAfter.
	writer           ledger.Writer
	begun, spanAfter uint64
	// closed are the dots behind which no run is continued.
	closed ledger.Vector
	// exposed is the number up to which other sites may know the dots of this site.
	exposed uint64

	// These count up: changes with any change of keys or seen, news with all that a report says, risen with the horizon.
	changes, news, risen uint64
	merges               uint64 // messages that have changed it, and removals of unsent keys
	// awaited is the inlet that has asked for all of it, if one has. The ranges below awaitedFrom have arrived.
	awaited     *Inlet
	awaitedFrom ledger.Bound
	digest      digest
	audited     runningSum
	// repair paces the search for copies of unreadable keys, and repairs counts its attempts.
	repair  pacing
	repairs int
}

// vectorRoom is the memory of a short vector, next to its owner. A frame has about one key of each partition, so each cache miss for
// a partition's vectors is one for each write.
type vectorRoom [4]ledger.Span

// unconfirmedStartsMax is how many spans of its own a site keeps apart, while some peer has yet to confirm that none is missing.
const unconfirmedStartsMax = 64

// begin lets another writer give out the dots from a time on. The span of life 0 goes back to the site's first dot: an empty site
// that takes the site_id of a lost one claims nothing of that.
func (p *partition) begin(w ledger.Writer, millis int64) {
	known := slices.Concat(p.seen, p.ahead.Any())
	p.writer, p.begun = w, max(ledger.NumberAt(millis), known.Last(w.Site())+1)-1
	p.closed, p.spanAfter = ledger.Vector{{Last: ledger.DotOf(w, p.begun)}}, p.begun
	for _, s := range known {
		if w.Life() == 0 && s.Last.Site() == w.Site() {
			p.spanAfter = min(p.spanAfter, s.After)
		}
	}
	p.seen.Bridge(w.Site(), unconfirmedStartsMax)
}

// nextDot is that of a change which is made now.
func (p *partition) nextDot(millis int64) ledger.Dot {
	dot := ledger.DotOf(p.writer, max(ledger.NumberAt(millis), max(p.seen.Last(p.writer.Site()), p.begun)+1))
	p.seen.Add(ledger.Span{After: p.spanAfter, Last: dot})
	p.changes++
	p.news++
	return dot
}

// widen makes the partition claim what an older site takes its vector for.
func (p *partition) widen() {
	if !p.seen.IsWide() {
		p.seen.Widen()
		p.changes++
		p.news++
	}
}

func (p *partition) report(site uint8) *ledger.Report {
	if i := slices.IndexFunc(p.reports, func(r ledger.Report) bool { return r.Site == site }); i >= 0 {
		return &p.reports[i]
	}
	return nil
}

// partitionKeys are keys of each partition, under which the ledger has what is known of it.
var partitionKeys = sync.OnceValue(func() (keys *[slot.Partitions][]byte) {
	keys = new([slot.Partitions][]byte)
	for n, left := int64(0), len(keys); left > 0; n++ {
		if key := strconv.AppendInt(nil, n, 10); keys[slot.PartitionOf(key)] == nil {
			keys[slot.PartitionOf(key)] = key
			left--
		}
	}
	return keys
})

// A partition is stored as:
//
//	version │ seen │ settled │ floor          each widened
//	flags │ seen │ start │ ahead │ floor      as far as the flags say; nothing without flags
//
// The start is the writer's span while that is empty. Releases up to 0.6.0 read the first line, and take any flag for storedNew,
// which only makes a node wait for its peers before it is ready. They could not send the keys of ranges that are ahead, so such a partition
// has a version that they refuse.
const (
	storedVersion, storedAheadVersion = 1, 2

	storedNew, storedSpans, storedStart, storedAhead = 1, 2, 4, 8
	// The adoption stands above those flags.
	storedAdoptionShift = 4
)

// load reads a partition. Its writer is then the one that had yet to give out a dot, if there was one.
func (b *Book) load(p *partition) (found bool, err error) {
	e := b.reader.DBAt(partitionsTable).Held(partitionKeys()[p.number])
	if !e.Exists() {
		return false, nil
	}
	r, h := ledger.Reader{Bytes: e.Bytes()}, &p.horizon
	if version := r.Byte(); version != storedVersion && version != storedAheadVersion {
		return false, fmt.Errorf("the ledger has version %d, and this HyperKV knows %d: start the HyperKV that wrote it", version, storedAheadVersion)
	}
	p.seen, h.Settled, h.Floor = r.Vector(p.seen), r.Vector(h.Settled), r.Vector(h.Floor)
	if !r.More() {
		return true, r.Err()
	}
	flags := r.Byte()
	p.adoption = adoption(flags >> storedAdoptionShift)
	if p.isNew = flags&storedNew != 0; flags&storedSpans != 0 {
		p.seen = r.Vector(p.seen)
		h.Settled, h.Floor = h.Settled.Intersection(p.seen), append(h.Floor[:0], h.Floor.Intersection(p.seen)...)
	}
	if flags&storedStart != 0 {
		start := r.Span()
		p.writer, p.spanAfter = start.Last.Writer(), start.After
	}
	if flags&storedAhead != 0 {
		p.ahead, p.floorAhead = r.Ahead(), r.Vector(nil)
	}
	return true, r.Err()
}

// store records what is known of a partition. Dots of this site need not be: see recall.
func (b *Book) store(p *partition) {
	k := b.open(0, partitionKeys()[p.number], p)
	stored := p.horizon.Floor.AppendWidened(p.horizon.Settled.AppendWidened(p.seen.AppendWidened(append(k.buffer[:0], storedVersion))))
	flagsAt := len(stored)
	if stored = append(stored, byte(p.adoption)<<storedAdoptionShift); p.isNew {
		stored[flagsAt] |= storedNew
	}
	if !p.seen.IsWide() {
		stored = p.seen.Append(stored)
		stored[flagsAt] |= storedSpans
	}
	if first := ledger.DotOf(p.writer, p.begun+1); p.spanAfter != 0 && !p.seen.Has(first) {
		stored = ledger.Span{After: p.spanAfter, Last: first}.Append(stored)
		stored[flagsAt] |= storedStart
	}
	if len(p.ahead) > 0 {
		stored = p.floorAhead.Append(p.ahead.Append(stored))
		stored[0], stored[flagsAt] = storedAheadVersion, stored[flagsAt]|storedAhead
	}
	if stored[flagsAt] == 0 {
		stored = stored[:flagsAt]
	}
	k.put(partitionsTable, stored)
}

// recall finds the dots that were given out here since the partitions were stored, also under another site_id.
func (b *Book) recall() error {
	var w ledgerWalk
	for w.step(b, func(p *partition, n *noted) {
		for d := range n.dots {
			switch {
			case p.seen.Has(d):
			case len(p.ahead) > 0 && p.aheadOf(n.database, n.key, n.member).Has(d): // a peer has brought it back
			case d.Writer() == p.writer:
				p.seen.Add(ledger.Span{After: p.spanAfter, Last: d})
			default:
				p.seen.Extend(d)
			}
		}
	}) {
	}
	return w.err
}
