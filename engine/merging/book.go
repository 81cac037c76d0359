package merging

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"sync"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A Book keeps the ledger of one shard. Owned by its turn.
type Book struct {
	engine *engine.Engine
	shard  *shard.Shard
	log    *slog.Logger
	site   uint8
	token  uint64
	// partitions are nil for those of other shards, and mine are the others.
	partitions [slot.Partitions]*partition
	mine       []*partition
	// owned are the numbers of mine. Those that are isolated have baselines, of so many bytes together.
	owned, isolated PartitionSet
	baselineBytes   int
	createdKeys     int // of those baselines
	baselineBounds  baselineBounds
	baselineBudget  *BaselineBudget
	// caughtUp have had all that some peer had, at some moment since their links began.
	caughtUp PartitionSet

	// reader reads the data and changes the ledger, and runner runs the commands by which merges change the data.
	reader, runner shard.Call
	client         shard.Client
	reply          resp.Writer
	// merging says that what changes is another site's doing.
	merging bool
	sender  uint8 // the site whose changes are being merged
	// ignoresLateWrites makes merges those of the first release, without expiry.go. Only tests set it, to mix releases.
	ignoresLateWrites bool
	// neverDirect has all keys merged, without direct.go. Only tests set it, to compare the two.
	neverDirect bool
	// waveBytes replaces the bound of waves.go unless it is 0. Only tests set it, to have waves with few keys.
	waveBytes int
	// isCache says that the site evicts keys: see unsent.go. catchUpLeft counts down from catchUpSteps.
	isCache     bool
	catchUpLeft int
	// backlogBytes is site_backlog as of the last Tick.
	backlogBytes int
	ticks        int // calls of Tick

	notes     notes
	key       key
	positions ledger.Positions
	levels    levels
	outlets   []*Outlet
	inlets    []*Inlet
	copied    [math.MaxUint8 + 1]*PartitionSet // by site: see noteCopy
	sweep     *ledgerWalk                      // nil unless one is under way
	// sweepWanted says that a horizon has risen since the last began, sweepSteps ago.
	sweepWanted bool
	sweepSteps  int
	retention   retention
	audit       audit
	counts      Counts
}

// Counts are what has happened since a Book was opened.
type Counts struct {
	// Conflicts are writes to one place that had not seen each other, and TypeConflicts those of different types to one key.
	Conflicts, TypeConflicts uint64
	// Early are changes whose time was more than skewMillis ahead when they came.
	Early uint64
	// Transfers are partitions that were taken whole, and Divergences those that differed though they should not.
	Transfers, Divergences uint64
	// Failures are commands of merges that were refused.
	Failures uint64
}

// A partition is the keys that share a vector.
type partition struct {
	number   int
	seen     ledger.Vector
	horizon  ledger.Horizon
	room     [3]vectorRoom // of these
	progress ledger.Progress
	// reports are the last of each site since the book was opened.
	reports []ledger.Report

	// isNew says that its shard began without data, and has yet to get its first copy.
	isNew  bool
	writer ledger.Writer
	// closed are the dots behind which no run is continued.
	closed ledger.Vector
	// exposed is the number up to which other sites may know the dots of this site.
	exposed uint64

	// These count up: changes with any change of keys or seen, news with all that a report says, risen with the horizon.
	changes, news, risen uint64
	merges               uint64 // messages that have changed it, and removals of unsent keys
	// awaited is the inlet that has asked for all of it, if one has.
	awaited *Inlet
	digest  digest
	audited runningSum
	// repair paces the search for copies of unreadable keys, and repairs counts its attempts.
	repair  pacing
	repairs int

	baselines baselines
	// tombstones is the second horizon of retain.go.
	tombstones struct {
		horizon  ledger.Horizon
		progress ledger.Progress
	}
}

// vectorRoom is the memory of a short vector, next to its owner. A frame has about one key of each partition, so each cache miss for
// a partition's vectors is one for each write.
type vectorRoom [4]ledger.Dot

// Options say what a Book is for.
type Options struct {
	Site int
	// Has says which partitions are the shard's.
	Has func(partition int) bool
	// Random is a number that no Book of the site has had before, as far as chance allows.
	Random uint64
	Log    *slog.Logger
	// Baselines is the same for all Books of a server. If it is nil, the Book has its share of the memory and no more.
	Baselines *BaselineBudget
}

// renewScratch drops the memory that is reused from key to key, and with it all that was borrowed. No unit is open.
func (b *Book) renewScratch() {
	b.key = key{Book: b}
	b.key.merger.SiteKey = siteKey{&b.key}
	for _, c := range []*shard.Call{&b.reader, &b.runner} {
		*c = shard.Call{}
		c.Bind(b.engine.Shards, b.shard)
		c.BeginClient(&b.client, &b.reply)
	}
}

// trimScratch is renewScratch if large values have passed through the scratch memory.
func (b *Book) trimScratch() {
	if b.key.keptInAll > 4*keptBytes {
		b.renewScratch()
	}
}

// Open makes the Book of a shard, and makes it the shard's Scribe. Data that has no ledger yet becomes changes of
// this site, which takes long.
func Open(e *engine.Engine, s *shard.Shard, o Options) (*Book, error) {
	b := &Book{engine: e, shard: s, log: o.Log, site: uint8(o.Site), token: o.Random, client: shard.Client{Primary: true, Exact: true, NoTouch: true}}
	b.backlogBytes = int(e.Params.Int("site_backlog"))
	b.renewScratch()
	var fresh PartitionSet
	for number := range slot.Partitions {
		if !o.Has(number) {
			continue
		}
		p := &partition{number: number, changes: 1, news: 1, risen: 1}
		p.seen, p.horizon.Settled, p.horizon.Floor = p.room[0][:0], p.room[1][:0], p.room[2][:0]
		found, err := b.load(p)
		if err != nil {
			return nil, err
		}
		if b.partitions[number], b.mine = p, append(b.mine, p); !found {
			fresh.Add(number)
		}
		b.loadLevels(p)
		b.owned.Add(number)
	}
	b.isolated, b.baselineBudget = b.owned, o.Baselines
	b.boundBaselines()
	recalled, err := b.recall()
	if err != nil {
		return nil, err
	}
	for _, p := range b.mine {
		p.begin(ledger.WriterOf(b.site, uint8(1+o.Random%(ledger.Lives-1))))
	}
	s.SetScribe(b)
	for number := range recalled.Without(fresh).All { // since dots of the new life may replace all that tell of the last
		b.store(b.partitions[number])
	}
	if err := b.adopt(fresh); err != nil {
		b.End()
		return nil, err
	}
	b.followPolicy()
	b.sweepWanted = true
	return b, nil
}

// End lets the shard go on without it. Its outlets and inlets are not to be used any more.
func (b *Book) End() {
	b.shard.SetScribe(nil)
	b.countBaselines(-b.baselineBytes)
}

// Site implements shard.Scribe.
func (b *Book) Site() int { return int(b.site) }

// Counts are those so far.
func (b *Book) Counts() Counts { return b.counts }

// Covers implements shard.Scribe.
func (b *Book) Covers(key []byte) bool { return b.partitions[slot.PartitionOf(key)] != nil }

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

// A partition is stored as version │ seen │ horizon, and one more byte while it is new. Earlier releases ignore that byte.
const storedVersion = 1

func (b *Book) load(p *partition) (found bool, err error) {
	e := b.reader.DBAt(partitionsTable).Held(partitionKeys()[p.number])
	if !e.Exists() {
		return false, nil
	}
	r := ledger.Reader{Bytes: e.Bytes()}
	if version := r.Byte(); version != storedVersion {
		return false, fmt.Errorf("the ledger has version %d, and this HyperKV knows %d: start the HyperKV that wrote it", version, storedVersion)
	}
	p.seen = r.Vector(p.seen)
	r.Horizon(&p.horizon)
	p.isNew = r.More()
	return true, r.Err()
}

// store records what is known of a partition. Dots of this site need not be: see recall.
func (b *Book) store(p *partition) {
	k := b.open(0, partitionKeys()[p.number], p)
	stored := p.horizon.Append(p.seen.Append(append(k.buffer[:0], storedVersion)))
	if p.isNew {
		stored = append(stored, 1)
	}
	k.put(partitionsTable, stored)
}

// recall finds the dots that this site has given out since its partitions were stored.
func (b *Book) recall() (recalled PartitionSet, err error) {
	var w ledgerWalk
	for w.step(b, func(p *partition, n *noted) {
		for d := range n.dots {
			if d.Site() == b.site && !p.seen.Has(d) {
				p.seen.Add(d)
				recalled.Add(p.number)
			}
		}
	}) {
	}
	return recalled, w.err
}

// adopt makes the keys of partitions changes of this site.
func (b *Book) adopt(fresh PartitionSet) (err error) {
	if fresh.IsEmpty() {
		return nil
	}
	var w dataWalk
	for more := true; more && err == nil; b.shard.Publish() {
		more = w.step(b, func(p *partition, database int, name []byte) {
			if fresh.Has(p.number) && err == nil {
				err = b.open(database, name, p).unlessCorrupt((*key).rewrite)
			}
			if b.mayReadDisk() {
				b.reader.MakeRoom()
			}
		})
	}
	if err != nil {
		return err
	}
	isBlank := !slices.ContainsFunc(b.mine, func(p *partition) bool { return len(p.seen) > 0 })
	for number := range fresh.All {
		b.partitions[number].isNew = isBlank
		b.store(b.partitions[number])
	}
	b.shard.Publish()
	return nil
}

// begin lets another writer give out the dots.
func (p *partition) begin(w ledger.Writer) {
	p.writer = w
	p.closed = ledger.Vector{ledger.DotOf(w, p.seen.Last(w.Site()))}
}

// nextDot is that of a change which is made now.
func (p *partition) nextDot(millis int64) ledger.Dot {
	dot := ledger.DotOf(p.writer, max(ledger.NumberAt(millis), p.seen.Last(p.writer.Site())+1))
	p.seen.Add(dot)
	p.changes++
	p.news++
	return dot
}

func (p *partition) report(site uint8) *ledger.Report {
	if i := slices.IndexFunc(p.reports, func(r ledger.Report) bool { return r.Site == site }); i >= 0 {
		return &p.reports[i]
	}
	return nil
}
