package group_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/frail"
	"hyperkv/internal/testkit"
	"hyperkv/persist/raftlog"
)

const (
	timeout = 300 * time.Millisecond
	latency = time.Millisecond
)

// A world is machines with disks in memory, and a network between them. Its time passes when all of them wait,
// so that tests take no time and do not feel a busy computer.
type world struct {
	setup
	t        *testing.T
	machines []*machine
	rule     atomic.Pointer[rule]
	underWay sync.WaitGroup
}

type setup struct {
	voters, spares, groups int
	lax                    bool
	snapshotBytes          int64
}

// A rule decides the fate of each request. It may block the sender.
type rule func(from, to *machine, q group.Request) fate

type fate struct {
	lost, answerLost   bool
	delay, answerDelay time.Duration
	again              time.Duration // after which it arrives once more, unless 0
	answer             []byte        // in place of the machine's own
}

type machine struct {
	w           *world
	id          string
	disk        *frail.Disk
	boots       uint64
	incarnation uint64
	timeout     time.Duration           // of its next process; 0 for the default
	kept        checkpoint              // of the first group
	process     atomic.Pointer[process] // the last one
	// before is called ahead of "append", "vote", "drop" and "snapshot", and may delay them or make them fail.
	before atomic.Pointer[func(op string) error]
	// diskOps is how many more operations the disk carries out.
	diskOps   atomic.Int64
	syncsFail atomic.Bool
	log       serverLog
}

type process struct {
	store    *raftlog.Store
	node     *group.Node
	replicas []*group.Replica
	lists    []*list
	killed   atomic.Bool
}

func simulate(t *testing.T, s setup, test func(w *world)) {
	testkit.Simulate(t, func(t *testing.T) {
		w := &world{setup: s, t: t}
		w.heal()
		for i := range s.voters + s.spares {
			m := &machine{w: w, id: string(rune('a' + i)), disk: frail.New()}
			m.disk.Fault = m.diskFault
			w.machines = append(w.machines, m)
		}
		defer w.end()
		for _, m := range w.machines {
			m.start()
		}
		test(w)
	})
}

// simulateThree runs a test when a leads b and c, and all have the word "first".
func simulateThree(t *testing.T, s setup, test func(w *world, a, b, c *machine)) {
	s.voters = 3
	simulate(t, s, func(w *world) {
		a := w.leader()
		w.write(a, "first")
		time.Sleep(2 * time.Second)
		others := slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m == a })
		test(w, a, others[0], others[1])
	})
}

func (w *world) end() {
	for _, m := range w.machines {
		if p := m.process.Load(); p != nil && w.t.Failed() {
			for _, r := range p.replicas {
				w.t.Logf("%s: %+v %v", m.id, r.Status(), r.Err())
			}
		}
		m.kill()
	}
	time.Sleep(time.Minute)
	w.underWay.Wait()
}

var errDisk = errors.New("the disk has failed")

func (m *machine) diskFault(op, _ string) error {
	if m.diskOps.Add(-1) < 0 || op == "sync" && m.syncsFail.Load() {
		return errDisk
	}
	return nil
}

func (m *machine) start() {
	m.w.t.Helper()
	m.w.must(m.tryStart())
}

func (m *machine) tryStart() error {
	w := m.w
	m.before.Store(nil)
	m.diskOps.Store(1 << 60)
	m.syncsFail.Store(false)
	store, err := raftlog.Open(raftlog.Options{Disk: m.disk, Dir: "raft", Boot: fmt.Sprint(m.boots), SegmentBytes: 4 << 10, Staged: m.id != "b", StagingForced: true})
	if err != nil {
		return err
	}
	p := &process{store: store, node: group.NewNode(group.NodeOptions{ID: m.id, Network: m, Timeout: m.timeout, Logger: slog.New(slog.NewTextHandler(&m.log, nil))})}
	defer m.process.Store(p)
	var founders []string
	if slices.Index(w.machines, m) < w.voters {
		founders = []string{"a", "b", "c", "d", "e"}[:w.voters]
	}
	for number := range uint16(max(w.groups, 1)) {
		state := &list{}
		if number == 0 {
			state.words, state.kept = m.kept.words, m.kept.bookmark
		}
		r, err := p.node.Start(group.Options{
			Group: number, Incarnation: m.incarnation, Log: watchedLog{store.Log(number), m}, State: state, Lasting: state, Founders: founders,
			Lax: func() bool { return w.lax }, SnapshotBytes: w.snapshotBytes, BaseTimeout: timeout,
		})
		if err != nil {
			return err
		}
		p.replicas, p.lists = append(p.replicas, r), append(p.lists, state)
	}
	return nil
}

func (m *machine) kill() {
	if p := m.process.Load(); p != nil && !p.killed.Swap(true) {
		m.diskOps.Store(0)
		for _, r := range p.replicas {
			r.Close()
		}
		p.store.Abandon()
	}
}

// checkpoint has the next process begin with what this one has now.
func (m *machine) checkpoint() {
	p := m.process.Load()
	if c := p.lists[0].checkpoint(); !p.killed.Load() && p.store.Log(0).Sync() == nil {
		m.kept = c
	}
}

// losePower keeps by chance what was not synced, or nothing of it if chance is nil.
func (m *machine) losePower(chance *rand.Rand) {
	if m.kill(); chance == nil {
		chance = rand.New(sameNumber{})
	}
	m.disk.Crash(chance)
	m.boots++
}

type sameNumber struct{}

func (sameNumber) Uint64() uint64 { return 1 << 20 }

func (m *machine) replica() *group.Replica { return m.process.Load().replicas[0] }
func (m *machine) list() *list             { return m.process.Load().lists[0] }
func (m *machine) status() group.Status    { return m.replica().Status() }

// onDisk has f called ahead of one kind of operation.
func (m *machine) onDisk(op string, f func() error) {
	m.before.Store(new(func(is string) error {
		if is != op {
			return nil
		}
		return f()
	}))
}

func taking(d time.Duration) func() error {
	return func() error {
		time.Sleep(d)
		return nil
	}
}

type watchedLog struct {
	*raftlog.Log
	m *machine
}

func (l watchedLog) do(op string, f func() error) error {
	if before := l.m.before.Load(); before != nil {
		if err := (*before)(op); err != nil {
			return err
		}
	}
	return f()
}

func (l watchedLog) Append(index uint64, entries ...[]byte) error {
	return l.do("append", func() error { return l.Log.Append(index, entries...) })
}

func (l watchedLog) DropBefore(index uint64, spareBytes int64) error {
	return l.do("drop", func() error { return l.Log.DropBefore(index, spareBytes) })
}

func (l watchedLog) SetVote(vote []byte) error {
	return l.do("vote", func() error { return l.Log.SetVote(vote) })
}

func (l watchedLog) SaveSnapshot(write func(io.Writer) ([]byte, error)) error {
	return l.do("snapshot", func() error { return l.Log.SaveSnapshot(write) })
}

// Call implements group.Network.
func (m *machine) Call(ctx context.Context, id string, _ bool, request []byte) ([]byte, error) {
	to, done := m.w.machines[id[0]-'a'], make(chan struct{})
	f := (*m.w.rule.Load())(m, to, group.Peek(request))
	if f.answer != nil {
		return f.answer, nil
	}
	var answer []byte
	var err error
	if f.again > 0 {
		m.w.underWay.Go(func() {
			time.Sleep(f.again)
			_, _ = to.handle(m, request)
		})
	}
	if !f.lost {
		m.w.underWay.Go(func() {
			time.Sleep(latency + f.delay)
			answer, err = to.handle(m, request)
			if time.Sleep(latency + f.answerDelay); !f.answerLost {
				close(done)
			}
		})
	}
	if f.answerDelay > 0 && !f.lost && !f.answerLost {
		ctx = context.Background() // as for a sender that was stopped meanwhile
	}
	select {
	case <-done:
		return answer, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (m *machine) handle(from *machine, request []byte) ([]byte, error) {
	p := m.process.Load()
	if p == nil {
		return nil, errors.New("connection refused")
	}
	return p.node.Handle(context.Background(), from.id, bytes.Clone(request))
}

// accepts says whether the machine says yes to a request.
func (m *machine) accepts(from *machine, q group.Request) bool {
	answer, err := m.handle(from, q.Encode())
	return err == nil && group.IsYes(answer)
}

func (w *world) follow(r rule) { w.rule.Store(&r) }

func (w *world) heal() { w.isolate() }

// isolate cuts some machines off from the others.
func (w *world) isolate(some ...*machine) {
	w.follow(func(from, to *machine, _ group.Request) fate {
		return fate{lost: slices.Contains(some, from) != slices.Contains(some, to)}
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) check(ok bool, format string, args ...any) {
	w.t.Helper()
	if !ok {
		w.t.Fatalf(format, args...)
	}
}

func (w *world) await(what string, done func() bool) {
	w.t.Helper()
	for start := time.Now(); !done(); time.Sleep(5 * latency) {
		w.check(time.Since(start) < 30*time.Second, "still not: %s", what)
	}
}

func (w *world) awaitStop(m *machine, why string) {
	w.t.Helper()
	w.await(m.id+" stops: "+why, func() bool { return strings.Contains(fmt.Sprint(m.replica().Err()), why) })
}

// leader waits until one of some machines leads, or any.
func (w *world) leader(some ...*machine) *machine {
	w.t.Helper()
	if len(some) == 0 {
		some = w.machines
	}
	var at int
	w.await("a leader", func() bool {
		at = slices.IndexFunc(some, func(m *machine) bool { return m.list().leads() })
		return at >= 0
	})
	return some[at]
}

func (r reply) within(d time.Duration) group.Outcome {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return r.leadership.Await(ctx, r.ticket)
}

func (w *world) expect(r reply, want group.Outcome, within time.Duration) {
	w.t.Helper()
	w.check(r.leadership != nil, "the command was refused")
	names := []string{"pending", "kept", "unconfirmed", "lost"}
	got := r.within(within)
	w.check(got == want, "the reply is %s, want %s", names[got], names[want])
}

func (w *world) write(m *machine, words ...string) {
	w.t.Helper()
	for _, word := range words {
		w.expect(m.list().write(word), group.Kept, timeout)
	}
}

// agree waits until some machines have the words, or all do.
func (w *world) agree(words string, some ...*machine) {
	w.t.Helper()
	if len(some) == 0 {
		some = w.machines
	}
	for _, m := range some {
		w.await(fmt.Sprintf("%s has %.80q", m.id, words), func() bool { return m.list().String() == words && !m.status().Loading })
	}
}

func numbered(prefix string, n int) (words []string) {
	for i := range n {
		words = append(words, fmt.Sprint(prefix, i))
	}
	return words
}
