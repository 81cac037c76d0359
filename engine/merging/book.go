package merging

import (
	"log/slog"
	"math"
	"slices"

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
	owned      PartitionSet // the numbers of mine
	// As of the last Advance, present are the peers that are not left behind, relayed those that only others hear, and settles says
	// that dots are settled.
	present, relayed []uint8
	settles          bool
	// lagsMillis has, by site, at most how far the clock is ahead of those that have rescued a key from it: see skew.go.
	lagsMillis map[uint8]int64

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
	// removesUnread treats values in memory like those on disk in direct.go. Only tests set it.
	removesUnread bool
	// During a step of a Digester, sumsJournals adds journals to the sums of keys, or sumsAsOlder makes those the sums of a site below dotsLevel.
	sumsJournals, sumsAsOlder bool
	// waveBytes replaces the bound of waves.go unless it is 0. Only tests set it, to have waves with few keys.
	waveBytes int
	// atomicBytes does the same for steps.go.
	atomicBytes int
	// journalEntriesMax replaces the bound of journal.go unless it is 0. Only tests set it.
	journalEntriesMax int
	// isCache says that the site evicts keys: see unsent.go. catchUpLeft counts down from catchUpSteps.
	isCache     bool
	catchUpLeft int
	// backlogBytes is site_backlog as of the last Tick.
	backlogBytes int
	ticks        int // calls of Tick

	notes     notes
	key       key
	packing   packScratch
	positions ledger.Positions
	levels    levels
	ackLog    ackLog
	outlets   []*Outlet
	inlets    []*Inlet
	copied    [math.MaxUint8 + 1]*PartitionSet // by site: see noteCopy
	// expectsCopy is that of ExpectCopy.
	expectsCopy bool
	// expected are those of ExpectReports, and isOutdated says that a peer has found the adopted keys so.
	expected   []int
	isOutdated bool
	sweeps     sweeps
	audit      audit
	contents   contentReader
	counts     Counts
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

// Options say what a Book is for.
type Options struct {
	Site int
	// Has says which partitions are the shard's.
	Has func(partition int) bool
	// Random is a number that no Book of the site has had before, as far as chance allows.
	Random uint64
	Log    *slog.Logger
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
	b.backlogBytes, b.lagsMillis = int(e.Params.Int("site_backlog")), map[uint8]int64{}
	b.renewScratch()
	var fresh PartitionSet
	for number := range slot.Partitions {
		if !o.Has(number) {
			continue
		}
		p := &partition{number: number, changes: 1, news: 1, risen: 1}
		p.seen, p.horizon.Floor = p.room[0][:0], p.room[1][:0]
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
	if err := b.recall(); err != nil {
		return nil, err
	}
	s.SetScribe(b)
	if err := b.adopt(fresh); err != nil {
		b.End()
		return nil, err
	}
	for _, p := range b.mine {
		p.begin(ledger.WriterOf(b.site, uint8(1+o.Random%(ledger.AdoptingLife-1))), e.NowMillis())
		if _, isAdopted := b.adoptionIn(p); (isAdopted || p.adoption == outdated) && e.Params.Bool("site_accept_copy") {
			p.adoption = accepted
		}
		b.isOutdated = b.isOutdated || p.adoption == outdated
		b.store(p)
	}
	s.Publish()
	b.followPolicy()
	b.sweeps.wanted = true
	b.sweeps.written, _ = b.noteTables()
	return b, nil
}

// End lets the shard go on without it. Its outlets and inlets are not to be used any more.
func (b *Book) End() {
	b.shard.SetScribe(nil)
	b.shard.SetExpiryLag(0)
}

// Site implements shard.Scribe.
func (b *Book) Site() int { return int(b.site) }

// Counts are those so far.
func (b *Book) Counts() Counts { return b.counts }

// Covers implements shard.Scribe.
func (b *Book) Covers(key []byte) bool { return b.partitionOf(key) != nil }

func (b *Book) partitionOf(key []byte) *partition { return b.partitions[slot.PartitionOf(key)] }

// adopt makes the keys of partitions changes of this site.
func (b *Book) adopt(fresh PartitionSet) (err error) {
	if fresh.IsEmpty() {
		return nil
	}
	for number := range fresh.All {
		b.partitions[number].begin(ledger.WriterOf(b.site, ledger.AdoptingLife), b.engine.NowMillis())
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
	}
	return nil
}
