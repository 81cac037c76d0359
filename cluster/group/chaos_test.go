package group_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/testkit"
)

var (
	stories      = flag.Int("stories", 40, "how many stories TestEverythingAtOnce tells")
	shortStories = flag.Int("short-stories", 2000, "how many TestShortStories does")
)

// A seed gives the faults of a story. Raft's timers and the order of goroutines differ from run to run.
func TestEverythingAtOnce(t *testing.T) { tellStories(t, *stories, 30) }

// Most of what can go wrong needs only a few faults, in the right order.
func TestShortStories(t *testing.T) { tellStories(t, *shortStories, 4) }

func tellStories(t *testing.T, n, faults int) {
	if testing.Short() {
		n = 6
	}
	for seed := range n {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testkit.Rotate(t)
			s := setup{voters: 3 + seed%2*2, spares: 1, lax: seed%4 >= 2, snapshotBytes: []int64{500, 5000, 1 << 30}[seed%3]}
			simulate(t, s, func(w *world) {
				(&story{world: w, chance: rand.New(rand.NewPCG(uint64(seed), 0)), lasting: seed%5 >= 2}).tell(faults)
			})
		})
	}
}

type story struct {
	*world
	chance    *rand.Rand
	lasting   bool // the machines take checkpoints
	operators sync.WaitGroup
	words     atomic.Int64

	mu   sync.Mutex
	seen []string // the longest list that anybody was shown
}

func (s *story) tell(faults int) {
	ctx, stop := context.WithCancel(s.t.Context())
	defer s.operators.Wait()
	defer stop()
	for _, m := range s.machines {
		s.operators.Go(func() { s.useMachine(ctx, m, 0) })
		s.operators.Go(func() { s.useMachine(ctx, m, 70) })
	}
	s.leader()
	for range faults {
		time.Sleep(time.Duration(s.chance.ExpFloat64() * float64(2*timeout)))
		for _, m := range s.machines {
			if s.lasting && rand.IntN(3) > 0 {
				m.checkpoint()
			}
		}
		s.strike(ctx)
	}
	stop()
	s.operators.Wait()
	s.mend()
	var last reply
	s.await("all members agree on a write", func() bool {
		leader := s.leader()
		last = leader.list().write(fmt.Sprint(s.words.Add(1)))
		time.Sleep(time.Second)
		return last.leadership != nil && last.within(0) == group.Kept && !slices.ContainsFunc(leader.status().Members, func(is group.Member) bool {
			m := s.machines[is.ID[0]-'a']
			return m.list().String() != strings.Join(last.words, " ") || m.status().Barred
		})
	})
	s.show("the last write", last.words, len(s.seen)+1)
	s.check(len(slices.Compact(slices.Sorted(slices.Values(s.seen)))) == len(s.seen), "a word is there twice")
}

// show is given a reply. The history is linearizable if all are beginnings of one list, and none is shorter
// than one that was shown before its command began.
func (s *story) show(what string, words []string, least int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if both := min(len(words), len(s.seen)); !s.t.Failed() && (len(words) < least || !slices.Equal(words[:both], s.seen[:both])) {
		s.t.Errorf("%s shows %d words, want at least %d:\n%v\n%v", what, len(words), least, words, s.seen)
	}
	if len(words) > len(s.seen) {
		s.seen = words
	}
}

// useMachine sends commands, of which so many percent write.
func (s *story) useMachine(ctx context.Context, m *machine, writes int) {
	for ; ctx.Err() == nil; time.Sleep(rand.N(40 * latency)) {
		s.mu.Lock()
		least, p := len(s.seen), m.process.Load()
		s.mu.Unlock()
		r := p.lists[0].read(group.ReadLevel(rand.IntN(5) / 4))
		if r.leadership == nil {
			if words, ok := p.lists[0].readStale(p.replicas[0]); ok {
				s.show("a stale read at "+m.id, words, 0)
			}
			time.Sleep(50 * latency)
			continue
		}
		if time.Now().Unix()%3 != 0 && rand.IntN(100) < writes { // without pauses, no read would depend on the lease
			word := fmt.Sprint(s.words.Add(1))
			if rand.IntN(1000) == 0 {
				word += strings.Repeat(" ", 600<<10)
			}
			r, least = p.lists[0].write(word), least+1
		}
		s.operators.Go(func() {
			if r.leadership != nil && r.within(5*time.Second) == group.Kept {
				s.show("a reply of "+m.id, r.words, least)
			}
		})
	}
}

func (s *story) strike(ctx context.Context) {
	other := s.machines[s.chance.IntN(len(s.machines))]
	leader := s.machines[max(slices.IndexFunc(s.machines, func(m *machine) bool { return m.list().leads() }), 0)]
	m, n := []*machine{leader, other}[s.chance.IntN(2)], s.chance.Uint64()
	switch s.chance.IntN(16) {
	case 0:
		s.isolate(leader, m)
	case 1: // single links, one way
		s.follow(func(from, to *machine, _ group.Request) fate {
			link := n >> ((from.id[0]-'a')*10 + to.id[0] - 'a') & 7
			return fate{lost: link < 2, answerLost: link == 2}
		})
	case 2:
		s.follow(func(_, _ *machine, _ group.Request) fate {
			late := rand.N(4 * timeout)
			return []fate{{lost: true}, {answerLost: true}, {delay: late}, {answerDelay: late}, {again: 4 * late}, {}}[min(rand.IntN(25), 5)]
		})
	case 3:
		s.halt(m)
	case 4:
		s.halt(m)
		m.start()
	case 5, 6:
		s.cutPower(m, n)
	case 7:
		m.onDisk([]string{"append", "vote", "snapshot"}[n%3], taking(time.Duration(n%3000)*time.Millisecond))
		m.list().loadNanos.Store(int64(n % 2e9))
	case 8:
		if !s.lax { // it counts as a loss of power
			m.diskOps.Store(int64(n % 50))
		}
	case 9:
		s.operators.Go(func() { _ = leader.replica().Transfer(ctx, other.id) })
	case 10, 11:
		s.operators.Go(func() { _ = leader.replica().SetRole(ctx, other.id, s.roleFor(other, n)) })
	default:
		s.mend()
	}
}

// roleFor keeps three voters where a loss of power takes what was acknowledged.
func (s *story) roleFor(m *machine, n uint64) group.Role {
	if s.lax && slices.Index(s.machines, m) < 3 {
		return group.Voter
	}
	return min(group.Role(n%4), group.Voter)
}

// cutPower hits as many machines as the group promises to survive.
func (s *story) cutPower(m *machine, n uint64) {
	hit := []*machine{m}
	if !s.lax && n%3 == 0 {
		hit = s.machines
	}
	for _, other := range s.machines {
		if s.lax && other != m && other.status().Barred {
			return
		}
	}
	for _, m := range hit {
		s.halt(m)
		m.losePower(rand.New(rand.NewPCG(n, 0)))
	}
	m.start()
}

// halt kills a machine, which has not stopped for anything but its disk.
func (s *story) halt(m *machine) {
	err := cmp.Or(m.replica().Err(), group.ErrClosed)
	s.check(errors.Is(err, group.ErrClosed) || errors.Is(err, errDisk), "%s has stopped: %v", m.id, err)
	m.kill()
}

func (s *story) mend() {
	s.heal()
	for _, m := range s.machines {
		if m.before.Store(nil); m.replica().Err() != nil || m.diskOps.Load() < 1000 {
			s.halt(m)
			m.start()
		}
	}
}
