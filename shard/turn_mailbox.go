package shard

import (
	"sync/atomic"

	"hyperkv/internal/invariant"
)

// A Job is work that needs a shard's turn. RunOn is called exactly once, by
// whoever holds the turn, and must not block.
type Job interface {
	RunOn(s *Shard)
}

// A Node carries a Job, or one part of a Transaction, through a mailbox. It is
// embedded in what it carries, so that posting allocates nothing, and must not
// be reused before it has run.
type Node struct {
	next *Node
	job  Job
	txn  *Transaction
	// long keeps the job off event loops: only the shard's keeper runs it.
	long bool
}

// mailbox is the queue of one shard: many goroutines post, the holder of the
// turn takes. Posting is one compare-and-swap on a stack; the holder takes the
// whole stack at once and turns it around, which restores the order of arrival.
//
//	post ──► incoming: n3 ─► n2 ─► n1        (any goroutine)
//	take ──► first: n1 ─► n2 ─► n3 :last     (holder of the turn)
type mailbox struct {
	incoming atomic.Pointer[Node]
	// first and last are owned by the turn.
	first, last *Node
}

// post adds n. Safe for concurrent use.
func (m *mailbox) post(n *Node) {
	for {
		invariant.Yield("mailbox.post")
		head := m.incoming.Load()
		n.next = head
		if m.incoming.CompareAndSwap(head, n) {
			return
		}
	}
}

// arrived says whether anything was posted that collect has not yet taken over.
func (m *mailbox) arrived() bool { return m.incoming.Load() != nil }

// empty reports whether no node waits. Owned by the turn.
func (m *mailbox) empty() bool { return m.first == nil && !m.arrived() }

// collect moves what has arrived behind what was already waiting. Owned by the turn.
func (m *mailbox) collect() {
	if m.incoming.Load() == nil {
		return
	}
	newest := m.incoming.Swap(nil)
	var oldest *Node
	last := newest
	for newest != nil {
		next := newest.next
		newest.next = oldest
		oldest, newest = newest, next
	}
	if m.first == nil {
		m.first = oldest
	} else {
		m.last.next = oldest
	}
	m.last = last
}

// pop removes and returns the first node. Owned by the turn.
func (m *mailbox) pop() *Node {
	n := m.first
	m.first = n.next
	if m.first == nil {
		m.last = nil
	}
	n.next = nil
	return n
}

// Do runs f under the shard's turn and returns when it has. Any goroutine that holds no
// turn may call it.
func (s *Shard) Do(f func()) {
	j := &doJob{f: f, over: make(chan struct{})}
	s.Post(&j.Node, j)
	<-j.over
}

// DoLong is Do for what takes too long for an event loop: the shard's keeper runs it.
func (s *Shard) DoLong(f func()) {
	j := &doJob{f: f, over: make(chan struct{})}
	s.PostLong(&j.Node, j)
	<-j.over
}

type doJob struct {
	Node
	f    func()
	over chan struct{}
}

// RunOn implements Job.
func (j *doJob) RunOn(s *Shard) {
	j.f()
	s.settleUnit()
	close(j.over)
}

// Exclusive runs functions with the turns of all shards, or of some. It belongs to one goroutine,
// which holds no turn.
type Exclusive struct {
	set  *Set
	txn  Transaction
	call Call
	over chan struct{}
}

// NewExclusive makes one for the given shards, in ascending order, or for all if none are.
func (set *Set) NewExclusive(shards ...*Shard) *Exclusive {
	if len(shards) == 0 {
		shards = set.Shards
	}
	x := &Exclusive{set: set, over: make(chan struct{}, 1)}
	x.txn.Shards = shards
	x.txn.Done = func() { x.over <- struct{}{} }
	return x
}

// Run runs f and returns when it has. The call is bound to the shards; long keeps f off
// event loops. With all shards, f comes after all work that was posted before, whole Chains included.
func (x *Exclusive) Run(long bool, f func(c *Call)) {
	x.txn.Long = long
	x.txn.Body = func() {
		if len(x.txn.Shards) == len(x.set.Shards) {
			x.set.runChains()
		}
		x.call.Bind(x.set, x.txn.Shards...)
		f(&x.call)
	}
	x.set.Submit(&x.txn)
	<-x.over
}

// A Holder takes the turns of changing sets of shards for its own goroutine, which holds no other turn. Unlike an
// Exclusive it never has another goroutine run its work, so the work may take long, or wait for workers.
type Holder struct {
	set  *Set
	txn  Transaction
	call Call
	held chan struct{}
	// isGranted reports whether the turns have come by the transaction.
	isGranted bool
}

// NewHolder makes a Holder.
func (set *Set) NewHolder() *Holder {
	h := &Holder{set: set, held: make(chan struct{}, 1)}
	h.txn.Begin = func() (over bool) {
		h.held <- struct{}{}
		return false
	}
	h.txn.Done = func() {}
	return h
}

// Run waits for the turns of the shards, which are in ascending order, and runs f with a call that is bound to them.
func (h *Holder) Run(shards []*Shard, f func(c *Call)) {
	h.Enter(shards)
	f(&h.call)
	h.Exit()
}

// Enter is the first half of Run. Exit has to follow.
func (h *Holder) Enter(shards []*Shard) {
	h.call.Bind(h.set, shards...)
	if h.isGranted = !h.set.EnterAll(shards); h.isGranted {
		h.txn.Shards = shards
		h.set.Submit(&h.txn)
		<-h.held
	}
}

// Exit gives the turns back.
func (h *Holder) Exit() {
	if h.isGranted {
		h.txn.End()
	} else {
		h.set.ExitAll(h.call.shards)
	}
}
