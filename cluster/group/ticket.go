package group

import "context"

// A Ticket is what a reply waits for.
type Ticket struct {
	Number   uint64 // of the last batch that its command may have seen
	Question uint64 // to which a majority has to answer that they still follow; 0 for none
}

// A ReadLevel says how sure a leader is that no other has replaced it.
type ReadLevel uint8

const (
	// ReadLinearizable relies on the lease, and asks a majority when there is none.
	ReadLinearizable ReadLevel = iota
	// ReadQuorum always asks, and so relies on no clock.
	ReadQuorum
	// ReadLeader does not make sure.
	ReadLeader
)

// Read returns the ticket of commands that have run and recorded nothing. One that has failed needs it too.
func (l *Leadership) Read(level ReadLevel) Ticket {
	t := Ticket{Number: l.recorded.Load()}
	if level == ReadQuorum || level == ReadLinearizable && !l.contacts.leased() {
		t.Question = l.contacts.ask()
	}
	return t
}

// An Outcome says what becomes of a reply.
type Outcome uint8

const (
	// Pending replies wait. Without a majority that lasts until the replica hears of another leader.
	Pending Outcome = iota
	// Kept replies may be sent.
	Kept
	// Unconfirmed replies have read what may be out of date. The command can be run again at the next leader.
	Unconfirmed
	// Lost replies must never be sent. The write may have been taken all the same.
	Lost
)

// Outcome says how a ticket of this leadership stands.
func (l *Leadership) Outcome(t Ticket) Outcome {
	decided := l.decided.Load() // first: no batch is taken after it
	switch {
	case t.Number > l.taken.Load():
		if decided {
			return Lost
		}
	case t.Question <= l.contacts.confirmed.Load():
		return Kept
	case !l.contacts.leads():
		return Unconfirmed
	}
	return Pending
}

// Await flushes, and waits for the outcome of a ticket. That is Pending if ctx or the replica has ended before.
func (l *Leadership) Await(ctx context.Context, t Ticket) Outcome {
	o := l.Outcome(t)
	if o == Pending {
		l.Flush()
		_ = l.replica.await(ctx, &l.replica.changed, func() bool {
			o = l.Outcome(t)
			return o != Pending
		})
	}
	return o
}
