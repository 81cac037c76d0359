package replicated

import (
	"bytes"
	"encoding/json"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A state is the shards of one group, as a group.State. Safe for concurrent use.
type state struct {
	*Dataset
	group  int
	shards []*shard.Shard

	// mu is held from suspend to resume. lead, fence, siteOfLog and scribes change under it and the turns.
	mu        sync.Mutex
	tenure    *engine.Tenure // nil while the topology is older than the fence or has an heir, or the group isHeld
	lead      atomic.Pointer[lead]
	fence     fence
	siteOfLog topology.Site
	scribes   scribes
	// receipts are the last of each node that had an Intake, by its name. Owned by the turns.
	receipts map[string]receipt
	// With a backend, bookmark says what the shards have; nil while they are loaded, or have half a batch. It changes under the
	// turns if they do. Until there is one, kept is that of the checkpoint which they came from. Owned by the turns.
	bookmark atomic.Pointer[group.Bookmark]
	kept     []byte
	// halfApplied reports whether the shards may have only a part of a batch; see heavybatch.go.
	halfApplied atomic.Bool

	// Of the goroutine that calls the group.State.
	lastLead *lead // whose batches may still come
	applier  *engine.Applier
	decoder  effect.Decoder

	arriving  sync.Mutex // held during a step of an arrival
	departing sync.Mutex // held while keys leave the group, by a departure or as strays
	counts    counts
}

// A fence is what a group's log says about the slots that it may serve. So no replica serves any that have left,
// or not arrived, whichever topology its node has.
type fence struct {
	Epoch  uint64      `json:"epoch"` // of the oldest topology that may be believed
	Sealed *slot.Range `json:"sealed,omitempty"`
}

func newState(d *Dataset, group int, shards []*shard.Shard) *state {
	return &state{Dataset: d, group: group, shards: shards, applier: d.engine.NewApplier()}
}

// isLoading reports whether the node's replica has yet to catch up with its log. A start names the replicas only once it has started all.
func (s *state) isLoading() bool {
	if s.node.Topology() == nil {
		return true
	}
	r := s.node.Replica(s.group)
	return r != nil && r.Loading()
}

// suspend returns when no command runs in the group, and lets none begin until resume.
func (s *state) suspend() {
	s.mu.Lock()
	if s.tenure != nil {
		s.tenure.End()
		s.tenure = nil
	}
}

func (s *state) resume() {
	defer s.mu.Unlock()
	if s.scribesAreOutdated() {
		s.engine.Shards.NewExclusive(s.shards...).Run(true, func(*shard.Call) { s.renewScribes() })
	}
	t := s.topology.Load()
	if s.tenure != nil || t.Epoch < s.fence.Epoch || t.Heir != "" || s.isHeld(t) {
		return
	}
	terms := engine.Terms{Group: s.group, Shards: s.shards, Fresh: s.fresh, Moving: moves(t, s.group), Sealed: s.fence.Sealed}
	if l := s.lead.Load(); l != nil {
		terms.Lead, terms.GoodFollowers = l, func() int { return s.goodFollowers(l) }
	}
	s.exclusive(func(*shard.Call) {
		s.shards[0].HideStrays(terms.Moving)
		s.spareUnserved()
	})
	s.tenure = s.engine.BeginTenure(terms)
}

// catchUp begins the tenure that has waited for a topology, and follows its Site.
func (s *state) catchUp() {
	s.mu.Lock()
	s.resume()
}

func (s *state) fresh(staleness time.Duration) bool {
	r := s.node.Replica(s.group)
	return r != nil && !s.halfApplied.Load() && r.ServesStale(staleness)
}

// exclusive runs f with the turns of the group's shards.
func (s *state) exclusive(f func(*shard.Call)) {
	if only := s.shards[0]; len(s.shards) == 1 && only.Enter() {
		f(only.Call())
		only.Exit()
	} else {
		s.engine.Shards.NewExclusive(s.shards...).Run(false, f)
	}
}

// asLeader is exclusive for what may only be done under a lead. For f nothing has expired.
func (s *state) asLeader(l *lead, f func(*shard.Call) error) error {
	err := group.ErrNotLeader
	s.exclusive(func(c *shard.Call) {
		if l != nil && s.lead.Load() == l {
			err = timeless(c, f)
		}
	})
	runtime.Gosched() // it is called in loops
	return err
}

func timeless(c *shard.Call, f func(*shard.Call) error) error {
	c.BeginClient(&shard.Client{Primary: true, Loads: true, NoTouch: true}, new(resp.Writer))
	defer c.EndClient()
	c.Begin(0, nil)
	return f(c)
}

// Lead implements group.State.
func (s *state) Lead(l *group.Leadership) {
	s.clock.raise(l.ClockMillis())
	s.counts.leads.Add(1)
	s.lastLead = &lead{Leadership: l, began: time.Now()}
	s.setLead(s.lastLead)
}

// Follow implements group.State.
func (s *state) Follow() {
	s.setLead(nil)
	s.lastLead.givenUp.Store(new(time.Now().Add(undecidedTimeouts * s.node.Timeout())))
}

func (s *state) setLead(l *lead) {
	s.suspend()
	defer s.resume()
	s.exclusive(func(*shard.Call) {
		s.lead.Store(l)
		for _, sh := range s.shards {
			s.recorders[sh.Index].lead = l
			if sh.SetLeading(l != nil); l != nil {
				sh.ResumeIndexing()
			}
		}
		s.spareUnserved()
		s.renewScribes()
	})
}

// spareUnserved keeps the leader of a followed cluster from expiring and evicting keys that are on their way: the stream could not
// tell those deletions from the ones of the move. It needs mu and the turns.
func (s *state) spareUnserved() {
	t, own, sealed := s.topology.Load(), s.shards[0], s.fence.Sealed
	own.SpareUnserved(nil)
	if len(s.shards) == 1 && (t.Epoch < s.fence.Epoch || t.FollowedSince() != "" && (sealed != nil || moves(t, s.group))) {
		own.SpareUnserved(func(key []byte) bool {
			return s.engine.Shards.Of(key, 0) != own || sealed != nil && sealed.Has(slot.Of(key))
		})
	}
}

// Apply implements group.State.
func (s *state) Apply(b group.Batch) (err error) {
	if err = s.apply(&b); err == nil {
		s.Mark(b.Bookmark) // which may be late for batches without changes: they can be repeated
	}
	return err
}

func (s *state) apply(b *group.Batch) error {
	s.counts.batch(b.Bytes)
	switch {
	case b.Own:
		s.lastLead.took()
		return nil
	case b.Origin == originFences:
		return eachLine(b.Effects, s.adoptFence)
	case b.Origin == originSites:
		return eachLine(b.Effects, s.adoptSite)
	}
	defer s.decoder.Reset()
	changes, err := decodeBatch(&s.decoder, b.Effects)
	switch {
	case err != nil:
	case b.Origin == originEffects, b.Origin == originIntake:
		err = s.applyChanges(changes, b)
	case b.Origin == originSamples:
		defer s.fetchSampled(changes).End()
		s.compare(b.Index, changes)
	default:
		err = unknownOrigin(b.Origin)
	}
	return err
}

// parallelBatchBytes is the size above which the shards of a group apply a batch in parallel.
const parallelBatchBytes = 16 << 10

// repeat needs the turns.
func (s *state) repeat(c *shard.Call, changes []effect.Effect, of *group.Batch) error {
	if m := &s.engine.Monitors; m.Watching() {
		m.ShowReplicated(fmt.Sprint("group:", s.group), changes...)
	}
	repeat := s.applier.Repeat
	if len(of.Effects) > parallelBatchBytes {
		repeat = s.applier.RepeatInParallel
	}
	return repeat(c, changes)
}

func eachLine[T any](lines []byte, adopt func(T)) error {
	for line := range bytes.Lines(lines) {
		var value T
		if err := json.Unmarshal(line, &value); err != nil {
			return err
		}
		adopt(value)
	}
	return nil
}

func (s *state) adoptFence(f fence) {
	s.suspend()
	defer s.resume()
	s.exclusive(func(*shard.Call) { s.fence = f })
}

// setFence records a fence between two tenures, and returns when it is committed.
func (s *state) setFence(l *lead, f fence) error {
	line, _ := json.Marshal(f) // numbers cannot fail
	s.suspend()
	err := s.asLeader(l, func(*shard.Call) error {
		s.fence = f
		s.spareUnserved()
		l.Record(originFences, 0, append(line, '\n'))
		return nil
	})
	if s.resume(); err != nil {
		return err
	}
	return l.commit(s.ctx)
}

func (s *state) currentFence() fence {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fence
}
