package group

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// receive answers a request.
func (r *Replica) receive(ctx context.Context, from string, q *request) (a answer, err error) {
	in := r.instance.Load()
	if in == nil {
		return a, errNotRunning
	}
	if q.kind == kindFetch {
		return in.servePart(from, q)
	}
	if r.storage.slow() {
		return a, errSlowDisk // or requests would pile up
	}
	select {
	case in.receiving <- struct{}{}:
		defer in.receiving.giveBack()
	case <-ctx.Done():
		return a, ctx.Err()
	case <-in.ctx.Done():
		return a, errNotRunning
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from), Addr: []byte(from)}
	switch q.kind {
	case kindAppend:
		a, err = in.receiveAppend(header, q)
	case kindInvite:
		err = in.receiveInvite(header, q)
	case kindInquire:
		a.term, a.yes = in.leading()
		a.last = r.storage.last()
	default:
		a, err = in.receiveVote(header, q)
	}
	if !in.current() {
		return a, errNotRunning // what it would promise may not be stored
	}
	a.applied, a.ready = r.applied.Load(), !r.loading.Load() && in.mayVoteFor(mark{})
	return a, err
}

// pass hands a request to Raft's main loop, and returns the response.
func pass[Response any](in *instance, command any) (none Response, err error) {
	done := make(chan raft.RPCResponse, 1)
	select {
	case in.inbox <- raft.RPC{Command: command, RespChan: done}:
	case <-in.ctx.Done():
		return none, errNotRunning
	}
	result := <-done
	if result.Error != nil {
		return none, result.Error
	}
	return *result.Response.(*Response), nil
}

func (in *instance) receiveAppend(header raft.RPCHeader, q *request) (answer, error) {
	if q.term >= in.raft.CurrentTerm() {
		in.followedAt.Store(new(time.Now()))
		if !q.skipUpTo(in.snapshot.Load().mark) || q.offers && in.contradicts(q.at) {
			return answer{}, in.stopFor(errDiverged)
		}
	}
	if in.lacksRoomFor(q) {
		return answer{}, errNoRoom
	}
	// Raft would commit up to the end of its log, where entries of a former leader may be left.
	committed := min(q.committed, q.end())
	resp, err := pass[raft.AppendEntriesResponse](in, &raft.AppendEntriesRequest{
		RPCHeader: header, Term: q.term, PrevLogEntry: q.at.index, PrevLogTerm: q.at.term, Entries: q.entries, LeaderCommitIndex: committed,
	})
	if resp.Success && len(q.entries) > 0 && in.snapshotUnfit.Load() {
		in.snapshotUnfit.Store(false)
	}
	if resp.Success && q.committed > 0 {
		if told := min(q.committed, q.matched.index); told > in.committed.Load() && in.has(q.matched) {
			committed = told
		}
		in.freshness.hear(q.committed)
		in.commit(committed) // Raft does not tell of empty entries
	} else if !resp.Success && q.offers && resp.Term == q.term {
		select {
		case in.offered <- offered{string(header.ID), q.at}:
		default: // it is repeated
		}
	}
	return answer{term: resp.Term, yes: resp.Success, last: mark{index: resp.LastLog}}, err
}

var errNoRoom = errors.New("the replica's disk has no room for entries")

// lacksRoomFor reports whether Raft would store entries of a request that the disk does not take. Heartbeats and offers of snapshots pass.
func (in *instance) lacksRoomFor(q *request) bool {
	if in.o.HasRoom == nil || len(q.entries) == 0 {
		return false
	}
	bytes := 0
	for _, e := range q.entries {
		bytes += headerBytesMax + len(e.Data)
	}
	return !in.o.HasRoom(bytes) && (q.at.index == 0 || in.has(q.at))
}

// has says that the log has an entry. One that it has accepted may have been lost with the power.
func (in *instance) has(at mark) bool {
	e := in.storage.entry(at.index)
	return e != nil && e.Term == at.term
}

// contradicts says that another entry was committed at the index.
func (in *instance) contradicts(at mark) bool {
	e := in.storage.entry(at.index)
	return e != nil && e.Term != at.term && at.index <= in.committed.Load()
}

// skipUpTo leaves out the entries that a snapshot holds: Raft would look for them in the log, and refuse them
// for ever. False says that the leader has other entries there.
func (q *request) skipUpTo(snapshot mark) bool {
	switch {
	case q.end() < snapshot.index:
		if n := len(q.entries); q.at.term > snapshot.term || n > 0 && q.entries[n-1].Term > snapshot.term {
			return false
		}
		q.at, q.entries = mark{}, nil
	case q.at.index < snapshot.index:
		n := snapshot.index - q.at.index
		q.at, q.entries = mark{snapshot.index, q.entries[n-1].Term}, q.entries[n:]
	}
	return q.at.index != snapshot.index || q.at == snapshot
}

// mayVoteFor says whether a candidate whose log ends so is considered. A new instance does not know whom the
// one before it has given a lease.
func (in *instance) mayVoteFor(last mark) bool {
	return time.Since(in.started) >= in.baseTimeout && in.admission.allows(last)
}

func (in *instance) receiveVote(header raft.RPCHeader, q *request) (answer, error) {
	if !in.mayVoteFor(q.at) {
		return answer{}, errNoVote
	}
	// Raft refuses a candidate whose ID is not among its voters, though it may be the one that is behind: a majority
	// could then elect nobody. It uses the ID for nothing else, and gives its vote to the address.
	for _, m := range in.latestMembers() {
		if m.Voter {
			header.ID = []byte(m.ID)
		}
	}
	if q.kind == kindPreVote {
		if q.at.before(in.storage.last()) {
			in.outranked.raise()
		}
		resp, err := pass[raft.RequestPreVoteResponse](in, &raft.RequestPreVoteRequest{
			RPCHeader: header, Term: q.term, LastLogIndex: q.at.index, LastLogTerm: q.at.term,
		})
		return answer{term: resp.Term, yes: resp.Granted}, err
	}
	resp, err := pass[raft.RequestVoteResponse](in, &raft.RequestVoteRequest{
		RPCHeader: header, Term: q.term, LastLogIndex: q.at.index, LastLogTerm: q.at.term, LeadershipTransfer: q.kind == kindInvitedVote,
	})
	return answer{term: resp.Term, yes: resp.Granted}, err
}

func (in *instance) receiveInvite(header raft.RPCHeader, q *request) error {
	if q.term != in.raft.CurrentTerm() || !in.mayVoteFor(mark{}) || roleIn(in.latestMembers(), in.id) != Voter {
		return errNoVote
	}
	in.invitedTo.Store(q.term + 1)
	_, err := pass[raft.TimeoutNowResponse](in, &raft.TimeoutNowRequest{RPCHeader: header})
	return err
}
