package linking

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/engine/merging"
	"hyperkv/internal/accounts"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// peers are the other sites. Safe for concurrent use.
type peers struct {
	site   int
	params *config.Params
	shards *shard.Set
	log    *slog.Logger

	// ledgerBytes is about how much memory the collection of tombstones would free.
	ledgerBytes atomic.Int64

	mu      sync.Mutex // guards what follows, and the same in each peer
	setting string     // site_peers, as all has it
	all     [256]peer
	// known are the sites that site_peers or a beat has ever named, in order. Each shard looks at them at each tick.
	known []int
	// lastRefusal is when somebody was last logged who was not let in.
	lastRefusal time.Time
}

// A peer is one of them.
type peer struct {
	addresses []string // none unless site_peers names it
	paused    bool
	// ctx is that of its links; nil until one asks.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// heard is when something has last come from it, and alive when that was, or it was last said to be heard or to
	// exist by another site, as named is.
	heard, alive, named time.Time
	// relayed is when another site has last said that it hears it.
	relayed    time.Time
	leftBehind bool
	// crowdedOut is the value of alive when the peer was last left behind to make room.
	crowdedOut time.Time
	identity   identity
	// trouble is why it is not connected. troubleStands is until when only the same cause, or a link, replaces that.
	trouble       string
	troubleStands time.Time
	warnedOfClock time.Time
	// refusal is why this site took none of some changes of the peer, as of refusedAt.
	refusal   error
	refusedAt time.Time
	// From fullSince to fullAt it has said that it lacks room for this site's changes.
	fullSince, fullAt time.Time

	sent, received     atomic.Int64 // bytes
	outgoing, incoming longFrames
	// lagMillis is how old its last change was when that arrived.
	lagMillis atomic.Int64
	// level is its feature level as a Book has stored it or another site has relayed it, or 0.
	level atomic.Int32
}

var (
	errPaused    = errors.New("it is paused")
	errNoPeer    = errors.New("site_peers does not name it")
	errElsewhere = errors.New("its addresses have changed")
)

func (ps *peers) begin(site int, params *config.Params, log *slog.Logger) {
	ps.site, ps.params, ps.log = site, params, log
}

// lock also brings a change of site_peers into force.
func (ps *peers) lock() (unlock func()) {
	setting := ps.params.String("site_peers")
	ps.mu.Lock()
	if setting != ps.setting {
		ps.setting = setting
		addresses := config.SitePeers(setting)
		for site := range ps.all {
			if p := &ps.all[site]; !slices.Equal(p.addresses, addresses[site]) {
				p.addresses, p.alive, p.identity.accusation = addresses[site], time.Now(), nil
				p.end(errElsewhere)
				ps.know(site)
			}
		}
	}
	return ps.mu.Unlock
}

func (ps *peers) know(site int) {
	if at, found := slices.BinarySearch(ps.known, site); !found {
		ps.known = slices.Insert(ps.known, at, site)
	}
}

func (p *peer) end(why error) {
	if p.cancel != nil {
		p.cancel(why)
		p.ctx, p.cancel = nil, nil
	}
}

// reach returns where a site is, and what ends when there are to be no links with it any more.
func (ps *peers) reach(site int) (addresses []string, ctx context.Context, err error) {
	defer ps.lock()()
	switch p := &ps.all[site]; {
	case p.addresses == nil:
		return nil, nil, errNoPeer
	case p.paused:
		return nil, nil, errPaused
	default:
		if p.ctx == nil {
			p.ctx, p.cancel = context.WithCancelCause(context.Background())
		}
		return p.addresses, p.ctx, nil
	}
}

// Pause implements engine.Sites.
func (s *Site) Pause(site int, paused bool) error {
	ps := &s.peers
	defer ps.lock()()
	if site < 0 || site >= len(ps.all) || ps.all[site].addresses == nil {
		return fmt.Errorf("site_peers names no site %d", site)
	}
	p := &ps.all[site]
	if p.paused = paused; paused {
		p.end(errPaused)
	}
	return nil
}

// A beat is two bytes for each site that its sender names: the number, and whether it is heard. Before them stand 0 and the
// sender's feature level, which releases without levels take for a site that does not count. In the same way, 0 and a number
// ask 0.6.0 to keep its dots if it leaves that site behind. Each site is named again with twice its feature level,
// which earlier releases read as unheard, plus 1 if the sender lacks room for its changes.
func (ps *peers) beat(level int) (beat []byte) {
	defer ps.lock()()
	beat = append(beat, 0, byte(level))
	for _, site := range ps.known {
		if p := &ps.all[site]; p.addresses != nil {
			if beat = append(beat, byte(site), 0); recent(p.heard) {
				beat[len(beat)-1] = 1
			}
			if beat = append(beat, byte(site), byte(2*p.level.Load())); p.isRefused() && beat[len(beat)-1] != 0 {
				beat[len(beat)-1]++
			}
		}
		if ps.counts(site) {
			beat = append(beat, 0, byte(site))
		}
	}
	return beat
}

// levelOf returns the feature level that a beat names.
func levelOf(beat []byte) int {
	if len(beat) < 2 || beat[0] != 0 {
		return topology.LevelFirst
	}
	return max(int(beat[1]), topology.LevelFirst)
}

// configured returns the sites that site_peers names.
func (ps *peers) configured() (sites []int) {
	defer ps.lock()()
	for _, site := range ps.known {
		if ps.all[site].addresses != nil {
			sites = append(sites, site)
		}
	}
	return sites
}

func recent(t time.Time) bool { return !t.IsZero() && time.Since(t) < sitelink.Silence }

// hear takes a beat.
func (ps *peers) hear(from int, beat []byte) {
	defer ps.lock()()
	now := time.Now()
	sender := &ps.all[from]
	sender.heard, sender.alive = now, now
	for ; len(beat) >= 2; beat = beat[2:] {
		p := &ps.all[beat[0]]
		if beat[1] == 1 || p.alive.IsZero() {
			p.alive = now
		}
		if beat[1] == 1 {
			p.relayed = now
		}
		if beat[1] > 1 {
			p.level.Store(int32(beat[1] / 2))
		}
		if beat[1] > 1 && beat[1]%2 == 1 && int(beat[0]) == ps.site {
			sender.noteFull(now)
		}
		p.named = now
		ps.know(int(beat[0]))
	}
}

// shareLevels exchanges the sites' feature levels with a Book, under its turn. It needs no lock.
func (ps *peers) shareLevels(b *merging.Book, sites []int) {
	for _, site := range sites {
		known := &ps.all[site].level
		if level := b.LevelOf(site, int(known.Load())); level != 0 {
			known.Store(int32(level))
		}
	}
}

// counts says that changes settle only with a site, or by leaving it behind. One that only others name counts too:
// it is being added or removed, and they pass on its changes.
func (ps *peers) counts(site int) bool {
	return site != 0 && site != ps.site && (ps.all[site].addresses != nil || recent(ps.all[site].named))
}

// current are the sites that count. Silent ones are left behind only by the greater part of all, or by the half
// with the lowest number: the smaller part keeps its notes, which make its return exact, for as long as it has room for them.
func (ps *peers) current() (all []merging.Peer) {
	patience := ps.params.Duration("peer_max_lag")
	defer ps.lock()()
	heard, lowest := 1, true
	for _, site := range ps.known {
		if ps.counts(site) {
			if recent(ps.all[site].heard) {
				heard++
			} else if len(all) == 0 && site < ps.site {
				lowest = false
			}
			all = append(all, merging.Peer{Site: site})
		}
	}
	decides := 2*heard > len(all)+1 || 2*heard == len(all)+1 && lowest
	crowded := ps.crowded(decides && heard > 1)
	for i := range all {
		p := &ps.all[all[i].Site]
		mayLeave, overdue := patience > 0 && !recent(p.alive), decides && time.Since(p.alive) > patience
		if mayLeave && crowded {
			p.crowdedOut = p.alive
		}
		all[i].LeftBehind = mayLeave && (overdue || p.crowdedOut.Equal(p.alive))
		isStuck := ps.isStuck(all[i].Site, patience)
		all[i].LeftBehind = all[i].LeftBehind || isStuck
		all[i].IsRelayed = recent(p.relayed) && !recent(p.heard)
		switch {
		case !all[i].LeftBehind || p.leftBehind:
		case isStuck:
			ps.log.Warn("a site has no room for the changes of this one: they settle without it", "site", all[i].Site)
		case overdue:
			ps.log.Warn("a site has been silent for longer than peer_max_lag: changes settle without it", "site", all[i].Site)
		default:
			ps.log.Warn("the CRDT metadata for a silent site takes too much of max_memory: changes settle without it", "site", all[i].Site)
		}
		p.leftBehind = all[i].LeftBehind
	}
	return all
}

// crowded reports whether a site has so much CRDT metadata that it stops waiting for silent sites. The greater part of all does so first.
// A site that cannot evict or demote must not wait until the metadata has taken the room that its keys have left.
func (ps *peers) crowded(isGreaterPart bool) bool {
	limit := ps.params.Int("maxmemory")
	share := accounts.CacheMetadata.Of(limit)
	if isGreaterPart {
		share /= 2
	}
	if !ps.shards.Evicts() {
		share = min(share, max(limit-ps.shards.Used(), share/crowdedPartsMax))
	}
	return share > 0 && ps.ledgerBytes.Load() > share
}

// crowdedPartsMax keeps a site that its keys fill from leaving a peer behind for a few tombstones.
const crowdedPartsMax = 32

// tell notes why a link has ended or was not made, or, with nil, that one was. What is new of it is logged.
//
// A site refuses some links of a duplicate with the cause, and only closes those that it had taken before it knew. So
// that cause stands until each link has had the time to try again.
func (ps *peers) tell(site int, err error) {
	defer ps.lock()()
	switch p := &ps.all[site]; {
	case err == nil:
		if p.identity.accusation = nil; p.trouble != "" {
			ps.log.Info("a site is connected again", "site", site)
		}
		p.trouble, p.troubleStands = "", time.Time{}
	case strings.Contains(err.Error(), duplicateCause):
		if !strings.Contains(p.trouble, duplicateCause) {
			ps.log.Warn("a site is not connected", "site", site, "err", err)
		}
		p.trouble, p.troubleStands, p.identity.accusation = err.Error(), time.Now().Add(3*retryMax), err
	case time.Now().After(p.troubleStands):
		if p.trouble == "" {
			ps.log.Warn("a site is not connected", "site", site, "err", err)
		}
		p.trouble = err.Error()
	}
}

// aheadMillisMax is how far the clock of another site may be ahead without a warning.
const aheadMillisMax = 5000

// warnOfClock logs, now and then, that the changes of a site are dated in the future.
func (ps *peers) warnOfClock(site int, ahead time.Duration) {
	defer ps.lock()()
	if p := &ps.all[site]; time.Since(p.warnedOfClock) > time.Minute {
		p.warnedOfClock = time.Now()
		ps.log.Warn("the clock of another site is ahead of this one's: that site wins conflicts, its clients see keys expire early, "+
			"and the TTLs that it sets last longer here", "site", site, "ahead", ahead.Round(time.Second).String())
	}
}

// refused logs who was not let in, now and then.
func (ps *peers) refused(who net.Addr, err error) {
	defer ps.lock()()
	if time.Since(ps.lastRefusal) > time.Minute {
		ps.lastRefusal = time.Now()
		ps.log.Warn("a connection to site_port was refused", "from", who.String(), "err", err)
	}
}
