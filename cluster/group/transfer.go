package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

var (
	// ErrNoSuccessor says that no voter that was asked for is in reach and ready to lead.
	ErrNoSuccessor  = errors.New("no voter is ready to lead")
	errTransferring = errors.New("another transfer is under way")
)

// Transfer hands the lead to a voter, or to the one that is furthest if to is "". The state follows from when
// that one has nearly caught up, and all it has recorded is taken before: no reply is lost. If the transfer
// fails, the state leads again.
func (r *Replica) Transfer(ctx context.Context, to string) error {
	c := r.leaderContacts()
	if c == nil {
		return ErrNotLeader
	}
	if to == r.id {
		return nil
	}
	if to = c.successor(to); to == "" {
		return ErrNoSuccessor
	}
	if err := r.transfer(ctx, c, to); err != nil {
		return fmt.Errorf("hand group %d to %s: %w", r.o.Group, to, err)
	}
	return nil
}

func (r *Replica) transfer(ctx context.Context, c *contacts, to string) error {
	c.hurry()
	committed := r.committed.Load()
	if err := c.await(ctx, dataTimeouts, func() bool { return c.of(to).applied >= committed }); err != nil {
		return err
	}
	if r.transferring.Swap(true) {
		return errTransferring
	}
	defer r.wakeProposer.ring()
	defer r.transferring.Store(false)
	c.hurry()
	r.wakeApplier.ring()
	err := c.await(ctx, 1, func() bool {
		l := r.leadership.Load()
		return (l == nil || l.settled()) && c.confirmed.Load() == c.asked.Load() && c.of(to).matched.index >= c.in.raft.LastIndex()
	})
	if err != nil {
		return err
	}
	c.in.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to))
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return r.await(ctx, &r.progressed, func() bool { return r.Leader() == to })
}

// await waits for so many timeouts at most, and only while the replica leads.
func (c *contacts) await(ctx context.Context, timeouts time.Duration, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeouts*c.in.timeout)
	defer cancel()
	err := c.in.await(ctx, &c.in.progressed, func() bool { return !c.leads() || done() })
	if err == nil && !c.leads() {
		return ErrNotLeader
	}
	return err
}

// successor is the best of the voters that could lead, "" if there is none. Unless wanted is "", only that one
// is considered.
func (c *contacts) successor(wanted string) (id string) {
	var matched uint64
	for _, m := range c.in.latestMembers() {
		f := c.of(m.ID)
		if m.Voter && f.ready && time.Since(f.sent) < c.in.timeout && f.matched.index >= matched && (wanted == "" || wanted == m.ID) {
			id, matched = m.ID, f.matched.index
		}
	}
	return id
}

// handOverIfLoading keeps a group from waiting for the state of its leader.
func (p *proposer) handOverIfLoading() {
	if _, leads := p.leading(); leads && p.loading.Load() && !p.transferring.Load() {
		p.running.Go(func() { _ = p.Transfer(p.ctx, "") }) // it is tried again with the next tick
	}
}
