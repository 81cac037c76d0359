package replicated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/topology"
)

// A mark is a place in the stream at which a follower has a state that the cluster has had. The collector takes one each second:
//
//  1. It opens a barrier: the stream passes nothing that is pulled from now on.
//  2. Each leader ends its open batches, and proposes no later ones (group.Leadership.Hold).
//  3. When all have answered, each is released. It confirms that its hold has lasted, and that it has led all the while.
//  4. The meta group confirms that the topology from before step 2 is still the newest.
//  5. The stream passes all batches up to the leaders' positions, then the definitions of that topology, and then the mark.
//
// Any failure costs only that mark.

const (
	// holdMin is how long leaders hold at most, unless the collector has needed longer.
	holdMin = 20 * time.Millisecond
	// markAttempts is how often a mark is tried whose hold has run out, or whose topology has changed.
	markAttempts = 3
	// momentsMax is how many marks may wait for a stream that lags.
	momentsMax = 1024
)

var errMarkMissed = errors.New("a hold has run out, or the topology has changed")

// A moment is a state of the whole cluster.
type moment struct {
	topology *topology.Topology
	at       positions
	millis   int64
	// reached, unless nil, is called when the stream has passed exactly this state. The stream waits for it.
	reached func()
}

type holdQuestion struct {
	Number         uint64 `json:"number,string"`
	Groups         []int  `json:"groups"`
	PatienceMillis int64  `json:"patience_ms"`
}

// A markHold is the holds of one node for one mark.
type markHold struct {
	groups   []int
	leads    []*lead
	releases []func() bool
}

func (d *Dataset) answerHold(_ context.Context, q holdQuestion) (positions, error) {
	h, at := &markHold{groups: q.Groups}, positions{}
	for _, number := range q.Groups {
		if d.topology.Load() == nil || number < 0 || number >= len(d.states) {
			return nil, errMalformed
		}
		l := d.states[number].lead.Load()
		if l == nil {
			return nil, group.ErrNotLeader
		}
		h.leads = append(h.leads, l)
	}
	patience := min(time.Duration(q.PatienceMillis)*time.Millisecond, d.node.Timeout())
	for i, l := range h.leads {
		position, release := l.Hold(patience)
		at[q.Groups[i]], h.releases = position, append(h.releases, release)
	}
	d.holds.Store(q.Number, h)
	time.AfterFunc(patience, func() { d.holds.Delete(q.Number) })
	return at, nil
}

func (d *Dataset) answerRelease(ctx context.Context, q holdQuestion) (hasLasted bool, err error) {
	found, hasLasted := d.holds.LoadAndDelete(q.Number)
	if !hasLasted {
		return false, nil
	}
	h := found.(*markHold)
	for _, release := range h.releases {
		hasLasted = release() && hasLasted
	}
	errs := make([]error, len(h.leads))
	var confirming sync.WaitGroup
	for i, l := range h.leads {
		confirming.Go(func() {
			errs[i] = l.commit(ctx)
			if r := d.node.Replica(h.groups[i]); r != nil {
				r.AnnounceCommit() // the collector may read a follower's log
			}
		})
	}
	confirming.Wait()
	return hasLasted, cmp.Or(errs...)
}

// keepMarking takes a mark at the beginning of each second, until the stream ends.
func (s *stream) keepMarking() {
	for patience := holdMin; node.Tick(s.ctx, time.Second, nil); {
		if err := s.reviewFollowers(); err != nil {
			s.end(err)
		}
		err := errMarkMissed
		for attempt := 0; attempt < markAttempts && errors.Is(err, errMarkMissed); attempt++ {
			err = s.behindBarrier(func() (*moment, error) {
				m, held, err := s.holdAll(patience)
				if err == nil || errors.Is(err, errMarkMissed) {
					patience = min(max(2*held, patience/2, holdMin), max(s.node.Timeout()/3, holdMin))
				}
				return m, err
			})
		}
		if err != nil {
			s.log.Debug("this second has no mark", "err", err)
		}
	}
}

// behindBarrier is steps 1 and 5 for the moment that a function takes.
func (s *stream) behindBarrier(take func() (*moment, error)) error {
	s.barrier.Lock()
	defer s.barrier.Unlock()
	s.mu.Lock()
	isFull := len(s.moments) >= momentsMax
	s.isBarred = !isFull
	if s.mu.Unlock(); isFull {
		return errors.New("the followers of this node lag too far behind")
	}
	m, err := take()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isBarred = false; err == nil {
		s.moments = append(s.moments, m)
	}
	ring(s.wake)
	return err
}

// holdAll is steps 2 to 4. held is how long it has taken until all leaders have answered.
func (s *stream) holdAll(patience time.Duration) (_ *moment, held time.Duration, _ error) {
	m := &moment{topology: s.node.Topology(), at: positions{}, millis: s.clock.NowMillis()}
	leads := map[string][]int{}
	for number := range m.topology.Meta() {
		leader, _ := s.node.Leader(number)
		if leader == nil {
			return nil, 0, fmt.Errorf("group %d has no leader", number)
		}
		leads[leader.ID] = append(leads[leader.ID], number)
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.node.Timeout())
	defer cancel()
	number, began := rand.Uint64(), time.Now()
	var mu sync.Mutex
	unheld := eachAtOnce(leads, func(id string) error {
		at, err := node.Ask[positions](ctx, s.node, id, "stream hold", holdQuestion{number, leads[id], patience.Milliseconds()})
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(m.at, at)
		return err
	})
	held = time.Since(began)
	unconfirmed := eachAtOnce(leads, func(id string) error {
		hasLasted, err := node.Ask[bool](ctx, s.node, id, "stream release", holdQuestion{Number: number})
		if err == nil && !hasLasted {
			return errMarkMissed
		}
		return err
	})
	err := cmp.Or(unheld, unconfirmed)
	if errors.Is(err, errMarkMissed) {
		held = max(held, patience)
	} else if err == nil {
		err = s.node.Change(ctx, func(*topology.Topology) error { return nil })
	}
	if err == nil && s.node.Topology() != m.topology {
		err = errMarkMissed
	}
	return m, held, err
}

// eachAtOnce calls a function for all nodes in parallel, and returns one of the errors.
func eachAtOnce(nodes map[string][]int, call func(id string) error) error {
	errs := make([]error, len(nodes))
	var calling sync.WaitGroup
	for i, id := range slices.Collect(maps.Keys(nodes)) {
		calling.Go(func() { errs[i] = call(id) })
	}
	calling.Wait()
	return cmp.Or(errs...)
}
