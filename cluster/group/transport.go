package group

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// bulkBytes is from which size on a request is bulk.
	bulkBytes = 16 << 10
	// A request with data may take so many timeouts, and so long for each byte that is on its way to the node. If it
	// were given up while it waits behind others, its repetition would only lengthen the queue.
	dataTimeouts = 4
	timePerByte  = time.Microsecond
	// retriesPerTimeout is how often a follower is tried that does not answer.
	retriesPerTimeout = 10
)

var (
	errNotRunning = errors.New("the replica is not running")
	errSlowDisk   = errors.New("the replica waits for its disk")
	errNoVote     = errors.New("the replica may not take part in this election")
)

// call sends a request.
func (in *instance) call(ctx context.Context, to string, q *request) (answer, error) {
	if !in.current() {
		return answer{}, errNotRunning
	}
	if in.storage.slow() {
		return answer{}, errSlowDisk // its heartbeats would keep a leader in office that can do nothing
	}
	q.group, q.from = in.o.Group, in.o.Incarnation
	to, q.to = splitMemberID(to)
	p := q.encode()
	size, patience := len(p), in.timeout
	if q.kind == kindFetch {
		size = partBytes
	}
	if q.kind == kindFetch || len(q.entries) > 0 {
		underWay := &in.node.remote(to).underWay
		defer underWay.Add(-int64(size))
		patience = dataTimeouts*in.timeout + time.Duration(underWay.Add(int64(size)))*timePerByte
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	p, err := in.node.o.Network.Call(ctx, to, size >= bulkBytes, p)
	if err != nil {
		return answer{}, err
	}
	return decodeAnswer(p)
}

// insist is append until the follower answers or is none any more. Raft would pause for longer after each
// failure, and leave a follower that is back without entries for up to ten seconds. It also ends when the log has dropped the
// entries: a follower without room for them may have room for the snapshot.
func (c *contacts) insist(to string, q *request) (answer, error) {
	for a, err := c.append(to, q); ; a, err = c.append(to, q) {
		if err == nil || len(q.entries) > 0 && c.in.storage.entry(q.entries[0].Index) == nil {
			return a, err
		}
		c.hurry() // a deferred follower may be needed now
		for failed := time.Now(); !c.of(to).sent.After(failed); {
			if !pause(c.in.ctx, c.in.timeout/retriesPerTimeout) || !c.leads() || roleIn(c.in.latestMembers(), to) == Absent {
				return a, err
			}
			// Raft's heartbeats do not look at the term of an answer.
			if a, err := c.append(to, &request{kind: kindAppend, term: c.term}); err == nil && a.term > c.term {
				return a, nil
			}
		}
	}
}

// transport is how Raft reaches other nodes. Their addresses are their IDs.
type transport struct{ *instance }

func (t transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	q := &request{kind: kindAppend, term: args.Term, at: mark{args.PrevLogEntry, args.PrevLogTerm}, entries: args.Entries}
	c, send := t.contactsOf(args.Term), (*contacts).insist
	switch {
	case q.end() == 0:
		send = (*contacts).append
		pause(t.ctx, t.untilTick())
	case len(q.entries) > 0:
		c.deferEntries(string(id), q)
		args.Entries = q.entries
	case c.of(string(id)).hasJustAccepted(q.at): // Raft was woken for entries that the last request has taken along
		*resp = raft.AppendEntriesResponse{Term: args.Term, Success: true, LastLog: q.at.index}
		return nil
	}
	a, err := send(c, string(id), q)
	*resp = raft.AppendEntriesResponse{Term: a.term, Success: a.yes, LastLog: a.last.index, NoRetryBackoff: q.at.index > 0}
	return err
}

func (t transport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	a, err := t.contactsOf(args.Term).offerSnapshot(string(id), data.(*offer))
	*resp = raft.InstallSnapshotResponse{Term: a.term, Success: a.yes}
	return err
}

func (t transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	a, err := t.canvassAgain(id, &request{kind: kindPreVote, term: args.Term, at: mark{args.LastLogIndex, args.LastLogTerm}})
	*resp = raft.RequestPreVoteResponse{Term: a.term, Granted: a.yes}
	return err
}

func (t transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	q := &request{kind: kindVote, term: args.Term, at: mark{args.LastLogIndex, args.LastLogTerm}}
	// Only the leader that has invited it has given up its lease.
	if args.LeadershipTransfer && args.Term == t.invitedTo.Load() {
		q.kind = kindInvitedVote
	}
	a, err := t.canvass(id, q)
	*resp = raft.RequestVoteResponse{Term: a.term, Granted: a.yes}
	return err
}

// canvass asks for a vote, if the replica may give itself its own. Raft lets an invited candidate accept a leader's
// requests and stand again all the same, inside the lease that it has given.
func (t transport) canvass(id raft.ServerID, q *request) (answer, error) {
	followed := t.followedAt.Load()
	if !t.mayVoteFor(q.at) || q.kind != kindInvitedVote && followed != nil && time.Since(*followed) < t.timeout {
		return answer{}, errNoVote
	}
	return t.call(t.ctx, string(id), q)
}

func (t transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	term, leads := t.leading()
	if !leads {
		return ErrNotLeader
	}
	t.contactsOf(term).leaseGivenUp.Store(true)
	_, err := t.call(t.ctx, string(id), &request{kind: kindInvite, term: term})
	return err
}

// SetHeartbeatHandler declines: a heartbeat that is handled beside Raft's main loop can change the term
// under an append, and committed entries then differ (hashicorp/raft#695).
func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

func (transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t transport) Consumer() <-chan raft.RPC                              { return t.inbox }
func (t transport) LocalAddr() raft.ServerAddress                          { return raft.ServerAddress(t.id) }
func (transport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }
func (transport) DecodePeer(id []byte) raft.ServerAddress                  { return raft.ServerAddress(id) }
