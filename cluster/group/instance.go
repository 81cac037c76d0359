package group

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// An instance is one run of the Raft library over a replica's log. A replica begins another when it has
// fetched a snapshot, when it is forced, or when the library is stuck. Safe for concurrent use.
type instance struct {
	*Replica
	raft    *raft.Raft
	ctx     context.Context
	cancel  context.CancelFunc
	started time.Time

	inbox       chan raft.RPC
	receiving   latch                     // held from checking a request until Raft has answered it
	invitedTo   atomic.Uint64             // the term for which its leader has let it stand
	followedAt  atomic.Pointer[time.Time] // when it may last have given a lease
	outranked   signal                    // a candidate with an older log has asked for a pre-vote
	roleChanged chan raft.Observation

	contacts atomic.Pointer[contacts] // of the last term that it has led
	offers   sync.Map                 // *offer by follower
}

// runInstances runs an instance and those after it, until the replica is to stop.
func (r *Replica) runInstances(in *instance) (err error) {
	for err == nil {
		(&proposer{instance: in}).run()
		in.close()
		if err = r.Err(); err == nil {
			in, err = r.openInstance()
		}
	}
	return err
}

func (r *Replica) openInstance() (in *instance, err error) {
	if err := r.alignWithSnapshot(); err != nil {
		return nil, err
	}
	if err := r.forceIfDue(); err != nil {
		return nil, err
	}
	in = &instance{Replica: r, started: time.Now(), inbox: make(chan raft.RPC), receiving: newLatch(), roleChanged: make(chan raft.Observation, 1)}
	in.ctx, in.cancel = context.WithCancel(r.ctx)
	if in.raft, err = raft.NewRaft(r.raftConfig(), commits{r}, r.storage, &r.storage.ballot, snapshotList{r}, transport{in}); err != nil {
		in.cancel()
		return nil, err
	}
	in.raft.RegisterObserver(raft.NewObserver(in.roleChanged, false, nil))
	r.instance.Store(in)
	r.wakeApplier.ring()
	r.progressed.raise()
	return in, nil
}

func (r *Replica) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.id)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = r.timeout, r.timeout, r.timeout
	c.CommitTimeout = 6 * r.timeout // an empty append wakes two idle nodes, and heartbeats tell the applier sooner
	c.MaxAppendEntries = entriesMax
	c.SnapshotThreshold, c.SnapshotInterval, c.NoSnapshotRestoreOnStart = math.MaxUint64, 24*time.Hour, true
	c.ShutdownOnRemove, c.NoLegacyTelemetry = false, true
	if c.LogOutput = (debugLines{r.logger}); !r.logger.Enabled(r.ctx, slog.LevelDebug) {
		c.LogLevel = "off"
	}
	return c
}

// close first ends all answering: Raft forgets its leader when it shuts down, and might vote inside a lease.
func (in *instance) close() {
	in.instance.Store(nil)
	in.cancel()
	_ = in.raft.Shutdown().Error()              // it has none
	_ = in.receiving.take(context.Background()) // for good, so that nobody uses the log any more
	in.announceRole()
}

func (in *instance) announceRole() {
	in.wakeApplier.ring()
	in.changed.raise()
	in.progressed.raise()
}

func (in *instance) current() bool { return in.instance.Load() == in && in.ctx.Err() == nil }

// leading returns the term, and whether the replica is the leader of it.
func (in *instance) leading() (term uint64, leads bool) {
	if !in.current() {
		return 0, false
	}
	term = in.raft.CurrentTerm()
	return term, in.raft.State() == raft.Leader && in.raft.CurrentTerm() == term
}

func (in *instance) latestMembers() []Member {
	return membersOf(in.raft.GetConfiguration().Configuration())
}

// contactsOf returns the contacts of a term that the replica has been elected for.
func (in *instance) contactsOf(term uint64) *contacts {
	for {
		last := in.contacts.Load()
		if last != nil && last.term == term {
			return last
		}
		c := &contacts{in: in, term: term, followers: map[string]*follower{}}
		if last != nil && last.term > term || in.contacts.CompareAndSwap(last, c) {
			return c
		}
	}
}

// leaderContacts returns those of the present term, nil unless the replica is its leader.
func (r *Replica) leaderContacts() *contacts {
	if in := r.instance.Load(); in != nil {
		if term, leads := in.leading(); leads {
			return in.contactsOf(term)
		}
	}
	return nil
}

// commits is the state machine that Raft sees. It only notes the index, so that a state which is slow or
// being loaded keeps nobody from storing entries and voting.
type commits struct{ *Replica }

func (c commits) ApplyBatch(entries []*raft.Log) []any {
	c.Apply(entries[len(entries)-1])
	return make([]any, len(entries))
}

func (c commits) Apply(e *raft.Log) any {
	c.commit(e.Index)
	return nil
}

// commit says that the log is committed up to an index at least.
func (r *Replica) commit(index uint64) {
	for was := r.committed.Load(); was < index && !r.committed.CompareAndSwap(was, index); {
		was = r.committed.Load()
	}
	r.wakeApplier.ring()
}

func (commits) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (commits) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

// debugLines takes Raft's own log, in which each missed heartbeat is an error.
type debugLines struct{ logger *slog.Logger }

func (d debugLines) Write(line []byte) (int, error) {
	d.logger.Debug(strings.TrimSpace(string(line)))
	return len(line), nil
}
