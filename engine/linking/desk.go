package linking

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/engine/merging"
	"hyperkv/internal/backoff"
	"hyperkv/internal/clock"
	"hyperkv/internal/processors"
	"hyperkv/shard"
)

// A Desk is all that goes on for one shard while that makes changes of this site. Safe for concurrent use.
type Desk struct {
	site       *Site
	shard      *shard.Shard
	partitions merging.PartitionSet
	commit     func(context.Context) error
	ctx        context.Context
	cancel     context.CancelFunc

	book *merging.Book // nil once it has ended; owned by the turn
	// ledgerBytes is what countLedger has counted; owned by the turn.
	ledgerBytes int64

	mu     sync.Mutex // guards what follows
	status merging.Status
	peers  map[int]*deskPeer
	// stage is how far the desk has come since it began, and unready what Site.Ready says of it.
	stage   stage
	began   time.Time
	unready error
}

// deskPeer is how a desk stands with another site.
type deskPeer struct {
	// linked are the partitions of which it is getting changes.
	linked      merging.PartitionSet
	seeking     bool
	contact     contact
	unconfirmed int
	// breaks spaces the links that are made and then break. None is made before notBefore.
	breaks    backoff.Backoff
	notBefore time.Time
}

// Begin makes a shard write the ledger of some partitions from now on, and has it linked. The caller holds the turn.
// commit returns when all that the shard has done so far is as safe as a reply would promise; any goroutine calls it.
func (s *Site) Begin(sh *shard.Shard, partitions merging.PartitionSet, commit func(context.Context) error) (*Desk, error) {
	d := &Desk{site: s, shard: sh, partitions: partitions, commit: commit, peers: map[int]*deskPeer{}}
	var err error
	options := merging.Options{Site: s.links.Site, Has: d.partitions.Has, Random: rand.Uint64(), Log: s.log}
	if d.book, err = merging.Open(s.engine, sh, options); err != nil {
		return nil, fmt.Errorf("open the ledger of shard %d: %w", sh.Index, err)
	}
	d.book.SetPeers(s.peers.configured())
	d.ctx, d.cancel = context.WithCancel(s.ctx)
	d.status = d.book.Status()
	d.beginStages(s.peers.configured())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.desks = append(s.desks, d); s.ctx.Err() == nil {
		s.running.Go(d.keep)
	}
	return d, nil
}

// End ends it, and does not wait for its links. The caller holds the turn.
func (d *Desk) End() {
	d.cancel()
	counts := d.book.Counts()
	d.countLedger(0)
	d.book.End()
	d.book = nil
	s := d.site
	defer s.reviewDuplicate()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.desks = slices.DeleteFunc(s.desks, func(other *Desk) bool { return other == d })
	s.past.Add(merging.Status{Counts: counts})
}

var errEnded = errors.New("the shard is not led here any more")

// do runs f under the turn, unless the desk has ended.
func (d *Desk) do(f func(*merging.Book)) (err error) {
	run := func() {
		if d.book == nil {
			err = errEnded
		} else {
			f(d.book)
		}
	}
	if d.shard.Enter() {
		run()
		d.shard.Exit()
	} else {
		d.shard.Do(run)
	}
	return err
}

// stint is for how long steps follow each other without a pause, which is at least as long.
const stint = 500 * time.Microsecond

// steps calls step under the turn until that has no more to do, and lets others have the turn in between.
func (d *Desk) steps(until time.Time, step func(*merging.Book) (more bool)) (more bool) {
	for began := time.Now(); d.do(func(b *merging.Book) { more = step(b) }) == nil && more && time.Now().Before(until); runtime.Gosched() {
		if time.Since(began) > stint {
			if !pause(d.ctx, stint) {
				break
			}
			began = time.Now()
		}
	}
	return more
}

const (
	// Desks and links tick at the process's common beat: see clock.UntilBeat.
	tickEvery = 100 * time.Millisecond
	// A horizon advances every so many ticks.
	advanceTicks = 10
	// Of each tick, sweeping takes up to sweepTime, and the audit up to auditTime.
	sweepTime = tickEvery
	auditTime = tickEvery / 100
	// An audit of what has not changed is repeated after auditRestTimes as long as it took, and at most once a second. That is for
	// each processor, so the rest is longer where shards share one.
	auditRestTimes = 1000
)

// keep does what is due by the clock.
func (d *Desk) keep() {
	a := auditor{restTimes: auditRestTimes * time.Duration(max(len(d.shard.Set().Shards)/processors.Count(), 1))}
	for ticks := 0; ; ticks++ {
		peers := d.site.peers.current()
		for _, p := range peers {
			d.seek(p.Site)
		}
		if !pause(d.ctx, clock.UntilBeat()) {
			return
		}
		backlog, configured := int(d.site.engine.Params.Int("site_backlog")), d.site.peers.configured()
		level, reissues := d.site.level(), false
		_ = d.do(func(b *merging.Book) {
			b.SetPeers(configured)
			b.SetOwnLevel(level)
			d.site.peers.shareLevels(b, configured)
			if b.Tick(backlog); ticks%advanceTicks == 0 {
				b.Advance(peers)
			}
			d.publish(b, peers, configured)
			a.stale, reissues = !b.Audited(), b.Reissue()
		})
		if ticks%advanceTicks == 0 {
			d.site.reviewDuplicate()
		}
		if reissues {
			d.steps(time.Now().Add(sweepTime), (*merging.Book).Reissue)
		}
		d.steps(time.Now().Add(sweepTime), (*merging.Book).Sweep)
		a.tick(d)
	}
}

// An auditor paces the walks of an audit.
type auditor struct {
	restTimes      time.Duration
	stale, walking bool
	began          time.Time
	took           time.Duration
	// debt is by how much its steps have taken longer than they may, as those do that read from a disk.
	debt time.Duration
}

func (a *auditor) tick(d *Desk) {
	if since := time.Since(a.began); !a.walking && since > time.Second && (a.stale || since > a.restTimes*a.took) {
		a.walking, a.began, a.took = true, time.Now(), 0
	}
	if a.debt = max(a.debt-auditTime, 0); a.debt > 0 || !a.walking {
		return
	}
	start := time.Now()
	var awaitsDisk *merging.Book
	step := func(b *merging.Book) (more bool) {
		if a.walking = b.Audit(); b.AuditAwaitsDisk() {
			awaitsDisk = b
		}
		return a.walking && awaitsDisk == nil
	}
	if d.steps(start.Add(auditTime), step); awaitsDisk != nil {
		awaitsDisk.ReadAudited()
		_ = d.do(func(b *merging.Book) { a.walking = b.Audit() })
		a.debt = time.Since(start)
	}
	a.took += time.Since(start)
}

func (d *Desk) publish(b *merging.Book, peers []merging.Peer, configured []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status = b.Status()
	d.countLedger(d.status.UnsettledBytes)
	d.reviewStage(configured)
	for _, p := range peers {
		d.peer(p.Site).unconfirmed = b.Unconfirmed(p.Site)
	}
}

// countLedger sets the desk's part of peers.ledgerBytes. It needs the turn.
func (d *Desk) countLedger(bytes int64) {
	d.site.peers.ledgerBytes.Add(bytes - d.ledgerBytes)
	d.ledgerBytes = bytes
}

// peer needs mu.
func (d *Desk) peer(site int) *deskPeer {
	if d.peers[site] == nil {
		d.peers[site] = &deskPeer{unconfirmed: d.partitions.Len(), breaks: backoff.Backoff{Min: retryMin, Max: retryMax}}
	}
	return d.peers[site]
}

// Between two attempts to connect lies retryMin at first, and retryMax in the end.
const retryMin, retryMax = 50 * time.Millisecond, time.Second

// seek has links made for the partitions of which a site sends no changes, unless that is under way.
func (d *Desk) seek(site int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer(site)
	if _, _, err := d.site.peers.reach(site); err != nil || p.seeking || p.linked == d.partitions || time.Now().Before(p.notBefore) {
		return
	}
	p.seeking = true
	d.site.running.Go(func() {
		for wait := retryMin; !d.connect(site) && pause(d.ctx, wait); wait = backoff.Double(wait, retryMin, retryMax) {
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		p.seeking = false
	})
}

// connect asks at each address of a site, and says whether nothing is left to ask for now.
func (d *Desk) connect(site int) (done bool) {
	addresses, reach, err := d.site.peers.reach(site)
	if err != nil {
		return true
	}
	err = errNotLed
	found := unreachable
	for _, i := range rand.Perm(len(addresses)) { // so that not all wait for the same one that does not answer
		var failed error
		for failed == nil {
			d.mu.Lock()
			missing, notBefore := d.partitions.Without(d.peer(site).linked), d.peer(site).notBefore
			d.mu.Unlock()
			if missing.IsEmpty() {
				d.site.peers.tell(site, nil)
				return true
			}
			if time.Now().Before(notBefore) {
				return true // a link has just broken, and has told why
			}
			var conn *sitelink.Conn
			if conn, failed = d.site.links.Dial(d.ctx, site, addresses[i]); failed == nil {
				d.site.peers.noteAdmitted(conn)
				found, failed = answering, d.pull(reach, conn, missing)
			}
		}
		if failed != errNotLed {
			err = failed
		}
	}
	if d.setContact(site, found); d.ctx.Err() == nil {
		d.site.peers.tell(site, err)
		d.site.reviewDuplicate()
	}
	return false
}

// backOff delays the next link to a site, after one has broken. Links that break together count once.
func (d *Desk) backOff(site int, upFor time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p, now := d.peer(site), time.Now(); !now.Before(p.notBefore) {
		p.notBefore = now.Add(p.breaks.Next(upFor))
	}
}

func (d *Desk) setLinked(site int, partitions merging.PartitionSet, linked bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.peer(site); linked {
		for number := range partitions.All {
			p.linked.Add(number)
		}
	} else {
		p.linked = p.linked.Without(partitions)
	}
}
