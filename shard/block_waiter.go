package shard

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"

	"hyperkv/internal/clock"
	"hyperkv/resp"
)

// A Waiter is a client that waits in a blocking command. Nothing of the command
// is left half done: when one of its keys may have become ready, the command runs
// again from its beginning, under the turns of all shards it needs, and either
// answers or goes on waiting, in its old place.
//
//	found nothing ──► Register: waits in the queue of each of its keys
//	                       │ a mutation notes the key; after the command or the
//	                       │ transaction that did it, the key's queue is served
//	                       ▼
//	       the turns it needs are held ──► runs right there
//	       not all of them            ──► a transaction that is ahead of whatever
//	                                      reaches these shards later
//
// Registering and finding nothing happen under the same turns, so no change goes
// unnoticed in between. Whoever has waited longest is served first.
//
// State says who may end the wait: a server that has moved it from waiting to
// serving, or Cancel. Everything else is written before Register and then only
// under the turns of the shards.
type Waiter struct {
	// Run, Command, Args, Database, Client and Proto say what to run, for whom.
	// They belong to the waiter from Register on.
	Run      Handler
	Command  int
	Args     [][]byte
	Database int
	Client   *Client
	Proto    int
	// Shards are those whose turns the command needs, in ascending order.
	Shards []*Shard
	// Served takes the reply, once, on whatever goroutine; it must not block.
	Served func(reply []byte)
	// Retrier is needed by a Wait that has RetryMillis.
	Retrier Retrier
	// Order is the waiter's place in the order of arrival, over all shards. Register sets it, unless it is already set
	// to the place of an earlier waiter whose command goes on.
	Order uint64

	wait   Wait
	places []waitPlace // one for each key
	via    *Shard      // whose holder has put txn into the mailboxes
	state  atomic.Uint32
	txn    Transaction
	retry  clock.Timer // see retryAfter
}

// A waitPlace is where a waiter stands in the queue of one of its keys.
type waitPlace struct {
	shard *Shard     // immutable
	entry *waitEntry // owned by the turn of shard; nil for a repeated key, and once the waiter has left
}

const (
	waiterWaiting uint32 = iota
	waiterServing
	waiterDone
)

// Blocked says that the command which has just run through Execute wants to wait;
// what for is in the Wait it was lent.
func (c *Call) Blocked() bool { return c.blocked }

// LetBlock lets the next command block: Block fills in w. It is forgotten with
// the command.
func (c *Call) LetBlock(w *Wait) { c.wait = w }

// Register makes the waiter wait for what the command that blocked has said. The
// caller still holds the turns under which it ran, those of Shards.
func (w *Waiter) Register(set *Set, wait Wait) {
	w.wait = wait
	w.wait.Keys, w.wait.Conditions = nil, nil // they are borrowed; the queues have copies
	if wait.Args != nil {
		w.Args = make([][]byte, len(wait.Args))
		for i, arg := range wait.Args {
			w.Args[i] = bytes.Clone(arg)
		}
		w.wait.Args = nil
	}
	if w.Order == 0 {
		w.Order = set.arrivals.Add(1)
	}
	w.places = make([]waitPlace, len(wait.Keys))
	for i, key := range wait.Keys {
		class := waitClass{typ: wait.Type, deletion: wait.Deletion}
		if wait.Conditions != nil {
			class.conditional, class.condition = true, string(wait.Conditions[i])
		}
		s := set.Of(key, Hash(key))
		w.places[i] = waitPlace{s, s.waiting.add(waitedKey{w.Database, string(key)}, w, class)}
	}
	w.retryAfter(wait.RetryMillis)
}

// Until is when the waiter gives up, in milliseconds since the epoch; 0 for never.
func (w *Waiter) Until() int64 { return w.wait.Until }

// TimedOut writes the reply of a wait that was given up.
func (w *Waiter) TimedOut(reply *resp.Writer) error { return w.wait.TimedOut(reply) }

// Cancel ends the wait, unless it is over or about to be. Safe for concurrent use.
// done says that it is over either way, and not by this call.
func (w *Waiter) Cancel() (cancelled, done bool) {
	if w.state.CompareAndSwap(waiterWaiting, waiterDone) {
		w.leave()
		return true, false
	}
	return false, w.state.Load() == waiterDone
}

// leave has the shards forget a waiter that was cancelled.
func (w *Waiter) leave() {
	for _, s := range w.Shards {
		l := &leaver{waiter: w}
		s.Post(&l.Node, l)
	}
}

// leaver takes a cancelled waiter out of the queues of one shard.
type leaver struct {
	Node
	waiter *Waiter
}

// RunOn implements Job.
func (l *leaver) RunOn(s *Shard) { s.waiting.remove(l.waiter) }

// waitedKey names a key that somebody waits for.
type waitedKey struct {
	database int
	key      string
}

// waitTable holds those who wait for keys of one shard. It is an Observer while there are
// any. Owned by the turn.
type waitTable struct {
	shard  *Shard
	queues map[waitedKey]*waitQueue // nil while nobody waits
	ready  []waitedKey              // keys that may be ready, in the order in which they became so
	// queuesIn counts the queues by database.
	queuesIn map[int]int
	// onDeletion is how many of the queues have somebody whose wait ends when the
	// key is deleted.
	onDeletion int
	// ahead is how many waiters the holder of the turn has put into the mailboxes,
	// to be served before whatever comes next.
	ahead int
	// serving keeps what is made ready meanwhile for the loop that is under way.
	serving bool
	call    *Call // runs the commands of those who are served
}

// add appends a waiter to the queue of a key; see waitQueue.add.
func (t *waitTable) add(at waitedKey, w *Waiter, class waitClass) *waitEntry {
	if t.queues == nil {
		t.queues, t.queuesIn = make(map[waitedKey]*waitQueue), make(map[int]int)
		t.shard.setObserving(observeWaiters, true)
	}
	q := t.queues[at]
	if q == nil {
		q = &waitQueue{at: at, version: 1}
		t.queues[at] = q
		t.queuesIn[at.database]++
	}
	e := q.add(w, class)
	if e != nil && class.deletion {
		if q.onDeletion++; q.onDeletion == 1 {
			t.onDeletion++
		}
	}
	return e
}

// remove takes w out of the queues of its keys on this shard.
func (t *waitTable) remove(w *Waiter) {
	for i := range w.places {
		p := &w.places[i]
		if p.shard != t.shard || p.entry == nil {
			continue
		}
		q := p.entry.lane.queue
		q.remove(p.entry)
		p.entry = nil
		if w.wait.Deletion {
			if q.onDeletion--; q.onDeletion == 0 {
				t.onDeletion--
			}
		}
		if q.empty() {
			delete(t.queues, q.at)
			t.queuesIn[q.at.database]--
			if len(t.queues) == 0 {
				t.queues, t.queuesIn = nil, nil
				t.shard.setObserving(observeWaiters, false)
			}
		}
	}
}

// Before implements Observer.
func (t *waitTable) Before(*Change) {}

// After implements Observer.
func (t *waitTable) After(c *Change) {
	switch {
	case !c.Awaited:
	case c.All:
		t.noteAll(c.Database)
		if c.Exchanged >= 0 {
			t.noteAll(c.Exchanged)
		}
	default:
		t.note(c.Database, c.Key)
	}
}

// note remembers that key may have become ready.
func (t *waitTable) note(database int, key []byte) {
	if q := t.queues[waitedKey{database, string(key)}]; q != nil {
		t.noteQueue(q)
	}
}

func (t *waitTable) noteQueue(q *waitQueue) {
	if q.version++; !q.noted {
		q.noted = true
		t.ready = append(t.ready, q.at)
	}
}

// noteAll is note for all keys of a database.
func (t *waitTable) noteAll(database int) {
	if t.queuesIn[database] == 0 {
		return
	}
	before := len(t.ready)
	for at, q := range t.queues {
		t.shard.steps.waiters++
		if at.database == database {
			t.noteQueue(q)
		}
	}
	// Not in the order of a map, which is another each time.
	slices.SortFunc(t.ready[before:], func(a, b waitedKey) int { return strings.Compare(a.key, b.key) })
}

// serveReady serves those who wait for keys that the call has made ready.
func (c *Call) serveReady() { serveReady(c.shards) }

// serveReady serves those who wait for keys of the given shards, whose turns are
// held. What serving makes ready is served as well.
func serveReady(held []*Shard) {
	for again := true; again; {
		again = false
		for _, s := range held {
			if len(s.waiting.ready) == 0 || s.waiting.serving {
				continue
			}
			s.waiting.serving = true
			for len(s.waiting.ready) > 0 {
				again = true
				at := s.waiting.ready[0]
				s.waiting.ready = s.waiting.ready[1:]
				if q := s.waiting.queues[at]; q != nil {
					q.noted = false
					s.serveQueue(q, held, 0)
				}
			}
			s.waiting.ready = nil
			s.waiting.serving = false
		}
	}
}

// serveQueue runs the commands of those who wait for a key, beginning behind the
// given place in the order, for as long as the key has something for them.
func (s *Shard) serveQueue(q *waitQueue, held []*Shard, behind uint64) {
	var room [4]*waitEntry
	for walk := q.walk(room[:0]); len(walk) > 0; {
		e := walk[len(walk)-1]
		walk = walk[:len(walk)-1]
		s.steps.waiters++
		w := e.waiter
		if e.lane.unmet() || !s.concerns(q.at, w) {
			continue // with the other lanes
		}
		switch {
		case w.Order <= behind:
		case !w.state.CompareAndSwap(waiterWaiting, waiterServing):
			if w.state.Load() == waiterServing {
				return // its transaction is on the way, and those behind come after it
			}
		case !containsAll(held, w.Shards):
			s.serveLater(w)
			return // those behind come after it: see attemptLater
		default:
			w.attempt(s)
		}
		walk = walk.behind(e)
	}
}

// concerns says whether the state of a key is something that w waits for. What has expired is
// not, and as in Redis nobody who waits removes it.
func (s *Shard) concerns(at waitedKey, w *Waiter) bool {
	if w.wait.Deletion {
		return true
	}
	db := s.databases[at.database]
	if db == nil {
		return false
	}
	e := db.Find(Hash([]byte(at.key)), []byte(at.key))
	return e.Exists() && e.Type() == w.wait.Type && (e.Deadline() == 0 || e.Deadline() > s.set.Now())
}

func containsAll(held, wanted []*Shard) bool {
	for _, s := range wanted {
		if !slices.Contains(held, s) {
			return false
		}
	}
	return true
}

// attempt runs the command of w, whom the caller has made serving, and says
// whether its wait is over. s is a shard whose turn is held, as are those of w.
func (w *Waiter) attempt(s *Shard) (served bool) {
	t := &s.waiting
	c := t.call
	if c == nil {
		c = new(Call)
	}
	t.call = nil // another attempt inside this one brings its own
	var again Wait
	reply := resp.Writer{Proto: w.Proto}
	c.Bind(s.set, w.Shards...)
	c.BeginClient(w.Client, &reply)
	c.Begin(w.Database, w.Args)
	c.Command = w.Command
	c.LetBlock(&again)
	c.Execute(w.Run, clock.TakeStamp())
	served = !c.Blocked()
	c.EndClient()
	c.Args = nil
	t.call = c
	if !served {
		for _, p := range w.places {
			if p.entry != nil && p.entry.lane.class.conditional {
				p.entry.lane.unmetAt = p.entry.lane.queue.version
			}
		}
		w.retryAfter(again.RetryMillis)
		w.state.Store(waiterWaiting)
		return false
	}
	w.state.Store(waiterDone)
	for _, other := range w.Shards {
		other.waiting.remove(w)
	}
	w.Served(reply.Buf)
	return true
}

// Overtaken says that somebody is to be served before the commands that follow:
// whoever has more of them for the call's shards must post the rest, and so put
// them behind.
func (c *Call) Overtaken() bool {
	if c.only != nil {
		return c.only.waiting.ahead != 0
	}
	for _, s := range c.shards {
		if s.waiting.ahead != 0 {
			return true
		}
	}
	return false
}

// serveLater has the command of w, whom the caller has made serving, run as a
// transaction: in the mailboxes of its shards it stands ahead of whatever reaches
// them from now on. The caller holds the turn of s, which is one of them.
func (s *Shard) serveLater(w *Waiter) {
	w.via = s
	s.waiting.ahead++
	set, t := s.set, &w.txn
	if t.Shards == nil {
		t.Shards = w.Shards
		t.Done = func() {}
		t.Body = func() { w.attemptLater() }
	}
	set.order.push(t)
	for _, s := range t.Shards {
		s.wakeKeeper() // not kick, which would run work of one shard inside another's
	}
}

// attemptLater is attempt in a transaction, after which those behind w in the
// queues of its keys have their turn.
func (w *Waiter) attemptLater() {
	w.via.waiting.ahead--
	queues := make([]*waitQueue, len(w.places))
	for i, p := range w.places {
		if p.entry != nil {
			queues[i] = p.entry.lane.queue
		}
	}
	behind := w.Order
	if w.attempt(w.Shards[0]) {
		behind = 0
	}
	for i, q := range queues {
		if q != nil {
			w.places[i].shard.serveQueue(q, w.Shards, behind)
		}
	}
	serveReady(w.Shards)
}

// WaitingKeys is how many keys of the shard somebody waits for. Owned by the turn.
func (s *Shard) WaitingKeys() int { return len(s.waiting.queues) }
