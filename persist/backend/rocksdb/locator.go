//go:build cgo && unix && rocksdb

package rocksdb

import (
	"math"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"hyperkv/persist/backend"
)

// A locator remembers where in the blob files the heads of values lie, so that GetCached needs one read of a file. RocksDB's own Get
// asks two memtables and a dozen filters, and reads and decompresses a block of a table first, which costs five times as much.
//
// The locator is only a cache of RocksDB's blob indexes, in pages of consecutive numbers:
//
//  1. A read that finds no location goes to RocksDB, and asks for its page.
//  2. The locator's goroutine lists the page's keys, and publishes the page.
//  3. Apply marks each number that it changes, also in the page that is being listed. A marked location is never used again.
//  4. A compaction may move a blob. The old file has the same bytes until RocksDB closes it; then reads miss, and the page is listed again.
//
// Safe for concurrent use.
type locator struct {
	db       database
	bytesMax int64
	wanted   chan uint64   // the pages of step 1
	done     chan struct{} // closed by the goroutine
	// unplacedMisses counts the misses of pages for which there is no room.
	unplacedMisses atomic.Uint32

	mu      sync.RWMutex // guards the fields below
	pages   map[uint64]*page
	listing *page // nil unless step 2 is under way
	bytes   int64
}

const (
	pageNumbers = 256
	// versionsMax bounds the listing of a page, in which a large value may have any number of segments.
	versionsMax = 16 * pageNumbers
	// wantedMax is how many pages may wait to be listed. Further requests are dropped.
	wantedMax = 64

	// To list a page costs about as much as twenty reads by RocksDB. A page is listed again after missesMin misses, and after twice as
	// many each time that this gains nothing, as with records that are too short to be blobs.
	missesMin, missesMax = 32, 1 << 16
	// A locator that is full replaces one page for so many misses, the emptiest of so many.
	missesPerReplacement, replacementSamples = 512, 4
)

// A page has the locations of pageNumbers numbers. Blobs of consecutive numbers lie behind each other as a rule, so a location takes
// little more than two bytes. Immutable once published, but for its atomics.
type page struct {
	index   uint64 // the first number, divided by pageNumbers
	listed  [pageNumbers / 64]uint64
	changed [pageNumbers / 64]atomic.Uint64
	sizes   []uint16 // of the blobs of the listed numbers, in their order
	runs    []blobRun

	missesLeft atomic.Int32
	patience   int32 // what missesLeft began with
}

// A blobRun is blobs that follow each other in a file, from that of page.sizes[first] on.
type blobRun struct {
	file, offset uint32
	first        uint8
}

func startLocator(db database, bytesMax int64) *locator {
	l := &locator{db: db, bytesMax: bytesMax, wanted: make(chan uint64, wantedMax), done: make(chan struct{}), pages: map[uint64]*page{}}
	go func() {
		defer close(l.done)
		for index := range l.wanted {
			l.list(index)
		}
	}()
	return l
}

// stop is called when no other call is under way.
func (l *locator) stop() {
	for len(l.wanted) > 0 {
		select {
		case <-l.wanted:
		default:
		}
	}
	close(l.wanted)
	<-l.done
}

func (l *locator) memoryBytes() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.bytes
}

// find returns the location of the head of a value.
func (l *locator) find(number uint64) (at blobLocation, found bool) {
	l.mu.RLock()
	p := l.pages[number/pageNumbers]
	l.mu.RUnlock()
	if p == nil {
		return at, false
	}
	return p.find(uint(number % pageNumbers))
}

// missed is step 1.
func (l *locator) missed(number uint64) {
	l.mu.RLock()
	p, full := l.pages[number/pageNumbers], l.bytes >= l.bytesMax
	l.mu.RUnlock()
	if p != nil && p.missesLeft.Add(-1) > 0 || p == nil && full && l.unplacedMisses.Add(1)%missesPerReplacement != 0 {
		return
	}
	select {
	case l.wanted <- number / pageNumbers:
	default:
	}
}

// list is step 2.
func (l *locator) list(index uint64) {
	p := &page{index: index, patience: missesMin}
	l.mu.Lock()
	old := l.pages[index]
	if old != nil && old.missesLeft.Load() > 0 { // several reads have asked for it
		l.mu.Unlock()
		return
	}
	l.listing = p
	l.mu.Unlock()

	first := backend.Key{Number: index * pageNumbers}
	last := backend.Key{Number: first.Number + pageNumbers - 1}
	var end blobLocation
	for key, at := range listBlobs(l.db, appendKey(nil, backend.Values, first), appendKey(nil, backend.Values, last), versionsMax) {
		if k, err := backend.ParseKey(key[1:]); err == nil && k.Segment == 0 {
			end = p.add(uint(k.Number%pageNumbers), at, end)
		}
	}
	p.sizes, p.runs = slices.Clone(p.sizes), slices.Clone(p.runs)
	if old != nil && p.usable() <= old.usable() && slices.Equal(p.runs, old.runs) {
		p.patience = min(2*old.patience, missesMax)
	}
	p.missesLeft.Store(p.patience)
	l.publish(p)
}

func (l *locator) publish(p *page) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.pages[p.index]; old != nil {
		l.remove(old)
	}
	for l.bytes >= l.bytesMax && len(l.pages) > 0 {
		var emptiest *page
		samples := 0
		for _, other := range l.pages {
			if emptiest == nil || other.usable() < emptiest.usable() {
				emptiest = other
			}
			if samples++; samples == replacementSamples {
				break
			}
		}
		l.remove(emptiest)
	}
	l.pages[p.index], l.listing, l.bytes = p, nil, l.bytes+p.bytes()
}

// remove needs mu.
func (l *locator) remove(p *page) {
	delete(l.pages, p.index)
	l.bytes -= p.bytes()
}

// forget is step 3, for a batch that RocksDB has taken.
func (l *locator) forget(changes []backend.Change) {
	for i := range changes {
		c := &changes[i]
		if c.Table != backend.Values || c.Key.Segment != 0 {
			continue
		}
		index, slot := c.Key.Number/pageNumbers, c.Key.Number%pageNumbers
		l.mu.RLock() // for each change, since a publication that waits makes all reads wait
		for _, p := range [...]*page{l.pages[index], l.listing} {
			if p != nil && p.index == index {
				p.changed[slot/64].Or(1 << (slot % 64))
			}
		}
		l.mu.RUnlock()
	}
}

// add lists a number that is higher than all before. end is where a blob would lie that continues the last run, and so is the result.
func (p *page) add(slot uint, at, end blobLocation) blobLocation {
	if at.size > math.MaxUint16 || at.file > math.MaxUint32 || at.offset > math.MaxUint32 {
		return end
	}
	if len(p.runs) == 0 || at.file != end.file || at.offset != end.offset {
		p.runs = append(p.runs, blobRun{uint32(at.file), uint32(at.offset), uint8(len(p.sizes))})
	}
	p.listed[slot/64] |= 1 << (slot % 64)
	p.sizes = append(p.sizes, uint16(at.size))
	return blobLocation{file: at.file, offset: at.offset + at.size + blobPrefixBytes}
}

func (p *page) find(slot uint) (at blobLocation, found bool) {
	word, bit := slot/64, uint64(1)<<(slot%64)
	if p.listed[word]&^p.changed[word].Load()&bit == 0 {
		return at, false
	}
	rank := bits.OnesCount64(p.listed[word] & (bit - 1))
	for _, earlier := range p.listed[:word] {
		rank += bits.OnesCount64(earlier)
	}
	i, begins := slices.BinarySearchFunc(p.runs, rank, func(r blobRun, rank int) int { return int(r.first) - rank })
	if !begins {
		i--
	}
	run := p.runs[i]
	at = blobLocation{file: uint64(run.file), offset: uint64(run.offset), size: uint64(p.sizes[rank])}
	for _, size := range p.sizes[run.first:rank] {
		at.offset += uint64(size) + blobPrefixBytes
	}
	return at, true
}

// usable counts the locations that find returns.
func (p *page) usable() (count int) {
	for word, listed := range p.listed {
		count += bits.OnesCount64(listed &^ p.changed[word].Load())
	}
	return count
}

func (p *page) bytes() int64 {
	const mapEntryBytes = 32
	return mapEntryBytes + int64(unsafe.Sizeof(*p)) + 2*int64(cap(p.sizes)) + int64(unsafe.Sizeof(blobRun{}))*int64(cap(p.runs))
}
