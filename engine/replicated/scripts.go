package replicated

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// scripts keeps the loaded scripts the same on all nodes. Scripts are a cache: they are in no log, and need no majority.
//
//  1. After SCRIPT LOAD or SCRIPT FLUSH, the node sends the change to all nodes in reach. The reply waits for their answers,
//     or for undecidedTimeouts.
//  2. A node that has started sends its scriptSummary to all others. A node with another summary offers its scripts by
//     SHA1, and sends those that are lacking, before it answers.
//  3. Afterwards each node does the same with one other node every compareEvery. That repairs what step 1 has missed.
//
// Safe for concurrent use.
type scripts struct {
	*Dataset
	set   scriptSet
	known atomic.Bool // step 2 is over
	wake  chan struct{}
	// changes counts the node's own changes, and sent those for which step 1 is over. A ticket is such a count.
	changes, sent atomic.Uint64
	supplying     sync.Map // the IDs of the nodes to which scripts are being offered

	mu     sync.Mutex
	unsent map[string]struct{} // the SHA1 of the scripts that step 1 has yet to send
}

const (
	compareEvery = time.Second
	// supplyPatience is how long it may take to send a node all the scripts that it lacks.
	supplyPatience = time.Minute
	// A message has at most offerScriptsMax SHA1s, or about sendScriptsBytes of sources.
	offerScriptsMax  = 4096
	sendScriptsBytes = 1 << 20
)

// A scriptsMessage brings the sender's last flush, and some of its scripts or their names. The answer is those of Offered that
// the receiver lacks.
type scriptsMessage struct {
	FlushedAt int64          `json:"flushed_at"`
	Scripts   []sharedScript `json:"scripts,omitempty"`
	Offered   []string       `json:"offered,omitempty"`
}

// A scriptsComparison asks for the scripts that a node lacks. The answer says whether the receiver's step 2 is over.
type scriptsComparison struct {
	From    string        `json:"from"`
	Summary scriptSummary `json:"summary"`
}

// SharedScripts is engine.Engine.SharedScripts.
func (d *Dataset) SharedScripts() engine.SharedScripts { return &d.scripts }

func (s *scripts) start(d *Dataset) {
	s.Dataset, s.wake, s.unsent = d, make(chan struct{}, 1), map[string]struct{}{}
	s.set.cache = d.engine.Scripting()
	node.Answer(d.node, "scripts", s.answerScripts)
	node.Answer(d.node, "compare scripts", s.answerComparison)
	node.Answer(d.node, "kill script", s.answerKill)
	node.Answer(d.node, "kill own script", s.answerOwnKill)
	d.running.Go(s.sendChanges)
}

// Known implements engine.SharedScripts.
func (s *scripts) Known() bool { return s.known.Load() }

// Loaded implements engine.SharedScripts.
func (s *scripts) Loaded(sha, source string) {
	s.set.loadHere(sha, source)
	s.mu.Lock()
	s.unsent[sha] = struct{}{}
	s.mu.Unlock()
	s.countChange()
}

// Flush implements engine.SharedScripts.
func (s *scripts) Flush() {
	s.set.flushHere()
	s.countChange()
}

func (s *scripts) countChange() {
	s.changes.Add(1)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Ticket implements engine.Guarantor.
func (s *scripts) Ticket(engine.ReadLevel) engine.Ticket {
	return engine.Ticket{Number: s.changes.Load()}
}

// Outcome implements engine.Guarantor.
func (s *scripts) Outcome(t engine.Ticket) (decided, kept bool) {
	kept = t.Number <= s.sent.Load()
	return kept, kept
}

// peers are the other nodes that are in reach. A node that has just started is heard before it counts
// as reachable.
func (s *scripts) peers() (ids []string) {
	for id, r := range s.Status().Reports {
		if id != s.node.ID() && (r.Reachable || r.HeardMillis > r.SinceMillis) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// askEach calls ask for some nodes at once, and returns when all calls have. Their context ends after undecidedTimeouts.
func (s *scripts) askEach(ids []string, ask func(ctx context.Context, id string)) {
	ctx, cancel := context.WithTimeout(s.ctx, undecidedTimeouts*s.node.Timeout())
	defer cancel()
	var asking sync.WaitGroup
	for _, id := range ids {
		asking.Go(func() { ask(ctx, id) })
	}
	asking.Wait()
}

// sendChanges is step 1.
func (s *scripts) sendChanges() {
	for {
		select {
		case <-s.wake:
		case <-s.ctx.Done():
			return
		}
		changes := s.changes.Load()
		s.mu.Lock()
		shas := slices.Collect(maps.Keys(s.unsent))
		s.unsent = map[string]struct{}{}
		s.mu.Unlock()
		s.askEach(s.peers(), func(ctx context.Context, id string) {
			_ = s.send(ctx, id, shas) // step 3 makes up for a failure
		})
		s.sent.Store(changes)
		s.engine.ClusterChanged()
	}
}

// send sends a node the last flush, and the scripts that have the given SHA1s.
func (s *scripts) send(ctx context.Context, to string, shas []string) (err error) {
	for first := true; err == nil && (first || len(shas) > 0); first = false {
		m := scriptsMessage{FlushedAt: s.set.summarize().FlushedAt}
		for bytes := 0; len(shas) > 0 && bytes < sendScriptsBytes; shas = shas[1:] {
			if script, found := s.set.find(shas[0]); found {
				m.Scripts, bytes = append(m.Scripts, script), bytes+len(script.Source)
			}
		}
		_, err = node.Ask[[]string](ctx, s.node, to, "scripts", m)
	}
	return err
}

func (s *scripts) answerScripts(_ context.Context, m scriptsMessage) (lacking []string, _ error) {
	s.set.mergeFlush(m.FlushedAt)
	for _, script := range m.Scripts {
		if err := s.set.merge(script); err != nil {
			s.log.Warn("a script of another node cannot be loaded", "err", err)
		}
	}
	return s.set.lacking(m.Offered), nil
}

// compare does steps 2 and 3.
func (s *scripts) compare() {
	for s.node.Topology() == nil || s.Freshness() == topology.Awaited {
		if !node.Pause(s.ctx, pollEvery, nil) {
			return
		}
	}
	s.fetchAll()
	for turn := 0; node.Tick(s.ctx, compareEvery, nil); turn++ {
		if peers := s.peers(); len(peers) > 0 {
			s.askEach([]string{peers[turn%len(peers)]}, func(ctx context.Context, id string) { s.compareWith(ctx, id) })
		}
	}
}

// fetchAll is step 2. The step is over when one node has answered whose own step 2 is over, or when no more scripts come.
func (s *scripts) fetchAll() {
	var others []string // also those of which the node has yet to hear
	for _, n := range s.node.Topology().Nodes {
		if n.ID != s.node.ID() {
			others = append(others, n.ID)
		}
	}
	finish := sync.OnceFunc(func() {
		s.known.Store(true)
		s.engine.ClusterChanged()
	})
	for !s.Known() {
		before := s.set.summarize()
		s.askEach(others, func(ctx context.Context, id string) {
			if s.compareWith(ctx, id) {
				finish()
			}
		})
		if s.set.summarize() == before {
			finish()
		}
	}
}

// compareWith reports whether the other node has supplied all its scripts, and its own step 2 is over.
func (s *scripts) compareWith(ctx context.Context, id string) bool {
	complete, err := node.Ask[bool](ctx, s.node, id, "compare scripts", scriptsComparison{s.node.ID(), s.set.summarize()})
	return err == nil && complete
}

var errSupplying = errors.New("the scripts are still on their way")

func (s *scripts) answerComparison(_ context.Context, c scriptsComparison) (complete bool, err error) {
	complete = s.Known()
	if c.Summary == s.set.summarize() {
		return complete, nil
	}
	s.set.mergeFlush(c.Summary.FlushedAt)
	if _, busy := s.supplying.LoadOrStore(c.From, true); busy {
		return false, errSupplying
	}
	defer s.supplying.Delete(c.From)
	ctx, cancel := context.WithTimeout(s.ctx, supplyPatience) // longer than the other node waits for the answer
	defer cancel()
	for shas := range slices.Chunk(s.set.all(), offerScriptsMax) {
		offer := scriptsMessage{FlushedAt: s.set.summarize().FlushedAt, Offered: shas}
		lacking, err := node.Ask[[]string](ctx, s.node, c.From, "scripts", offer)
		if err == nil && len(lacking) > 0 {
			err = s.send(ctx, c.From, lacking)
		}
		if err != nil {
			return false, err
		}
	}
	return complete, s.send(ctx, c.From, nil) // the last flush, should there be no script
}

// KillBusy implements engine.SharedScripts.
func (s *scripts) KillBusy(function bool, answer func(error)) {
	s.askToKill("kill script", function, answer)
}

// An ownKill asks to end a script of one user.
type ownKill struct {
	User     []byte `json:"user"`
	Function bool   `json:"function"`
}

// KillBusyOf is KillBusy for the scripts of one user.
func (s *scripts) KillBusyOf(user string, function bool, answer func(error)) {
	s.askToKill("kill own script", ownKill{[]byte(user), function}, answer)
}

// askToKill answers nil if any node has ended a script. A node that does not answer counts as one that is not busy.
func (s *scripts) askToKill(kind string, question any, answer func(error)) {
	go func() {
		var mu sync.Mutex
		result := error(resp.ErrNotBusy)
		s.askEach(s.peers(), func(ctx context.Context, id string) {
			refusal, err := node.Ask[resp.Error](ctx, s.node, id, kind, question)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
			case refusal == "":
				result = nil
			case result == resp.ErrNotBusy:
				result = refusal
			}
		})
		answer(result)
	}()
}

func (s *scripts) answerKill(ctx context.Context, function bool) (resp.Error, error) {
	return awaitKill(ctx, func(answer func(error)) { s.engine.KillBusyScript(function, answer) })
}

func (s *scripts) answerOwnKill(ctx context.Context, k ownKill) (resp.Error, error) {
	return awaitKill(ctx, func(answer func(error)) { s.engine.KillBusyScriptOf(string(k.User), k.Function, answer) })
}

// awaitKill returns the error reply of KILL, or "" if a script was ended.
func awaitKill(ctx context.Context, kill func(answer func(error))) (refusal resp.Error, _ error) {
	answered := make(chan error, 1)
	kill(func(err error) { answered <- err })
	select {
	case err := <-answered:
		if err != nil {
			refusal = resp.Error(err.Error())
		}
		return refusal, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
