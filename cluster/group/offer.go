package group

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hyperkv/internal/diskspace"
)

// A follower whose next entry has been dropped is offered the leader's snapshot. It fetches that beside Raft,
// and begins a new instance with it. Raft's own way would keep the follower from answering heartbeats meanwhile,
// and erase acknowledged entries when a request comes twice.

const (
	partBytes = 1 << 20
	// partAttempts is how often a part is asked for before the snapshot is given up.
	partAttempts = 4
	// offerPatience is for how long the log is kept for a follower that fetches nothing.
	offerPatience = time.Minute
)

var errNotOffered = errors.New("this part of a snapshot is not on offer")

// An offer is a snapshot that is open for one follower. Safe for concurrent use.
type offer struct {
	io.ReadCloser
	at *position

	mu     sync.Mutex // guards what follows, and reading
	offset uint64
	last   *answer // with the part before offset, which may be asked for again
	ends   time.Time
}

func (o *offer) stands() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Now().Before(o.ends)
}

func (o *offer) withdraw() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ends = time.Time{}
}

// offerSnapshot returns when the follower has the snapshot's entry, or will not get it by this offer.
func (c *contacts) offerSnapshot(to string, o *offer) (answer, error) {
	if a, err := c.insist(to, &request{kind: kindAppend, term: c.term}); err != nil || !a.yes {
		return a, err
	}
	c.in.offers.Store(to, o)
	defer c.in.offers.CompareAndDelete(to, o)
	defer o.withdraw()
	for o.stands() && c.leads() && roleIn(c.in.latestMembers(), to) != Absent {
		if a, err := c.append(to, &request{kind: kindAppend, term: c.term, at: o.at.mark, offers: true}); err == nil && (a.yes || a.term != c.term) {
			return a, nil
		}
		pause(c.in.ctx, c.in.timeout/retriesPerTimeout)
	}
	return answer{}, errNotOffered
}

func (in *instance) servePart(to string, q *request) (answer, error) {
	found, _ := in.offers.Load(to)
	o, _ := found.(*offer)
	if o == nil || o.at.mark != q.at {
		return answer{}, errNotOffered
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	isOutdated := q.offset == 0 && in.snapshot.Load().index > o.at.index // the newer one may fit where this has not
	if o.last != nil && q.offset+uint64(len(o.last.part)) == o.offset && !isOutdated {
		return *o.last, nil
	}
	if o.ends.IsZero() || q.offset != o.offset {
		o.ends = time.Time{} // it begins again, with the next offer
		return answer{}, errNotOffered
	}
	var part bytes.Buffer
	n, err := io.CopyN(&part, o, partBytes)
	o.offset, o.ends = o.offset+uint64(n), time.Now().Add(offerPatience)
	if err != nil && err != io.EOF {
		o.last = nil
		return answer{}, in.stopFor(err)
	}
	if o.last = (&answer{part: part.Bytes()}); err == io.EOF {
		o.last.label = o.at.encode()
	}
	return *o.last, nil
}

// offered is an offer as a follower sees it.
type offered struct {
	by string
	at mark
}

func (a *applier) beginFetch(o offered) {
	in := a.instance.Load()
	if in == nil || a.saving.busy() || o.at.index <= max(a.referee.index, a.snapshot.Load().index) {
		return
	}
	a.beginSaving(func(ctx context.Context) {
		if !a.fetchFailed.Load() {
			a.restoring.Add(1)
			defer a.restoring.Add(-1)
		}
		err := a.o.Log.SaveSnapshot(func(body io.Writer) ([]byte, error) { return in.fetch(ctx, o, body) })
		if err == nil || diskspace.Exhausted(err) {
			a.snapshotUnfit.Store(err != nil)
		}
		if a.fetchFailed.Store(err != nil); err != nil {
			a.logger.Warn("the leader's snapshot was not fetched", "leader", o.by, "error", err)
			pause(ctx, a.timeout)
			return
		}
		a.reopen.ring()
		_ = a.await(a.ctx, &a.progressed, func() bool { return a.snapshot.Load().index >= o.at.index })
	})
}

func (in *instance) fetch(ctx context.Context, o offered, body io.Writer) (label []byte, err error) {
	for offset := uint64(0); len(label) == 0; {
		q := &request{kind: kindFetch, at: o.at, offset: offset}
		a, err := in.call(ctx, o.by, q)
		for attempts := 1; err != nil && attempts < partAttempts && pause(ctx, in.timeout/2); attempts++ {
			a, err = in.call(ctx, o.by, q)
		}
		if err == nil {
			_, err = body.Write(a.part)
		}
		if err != nil {
			return nil, err
		}
		offset, label = offset+uint64(len(a.part)), a.label
	}
	at, err := decodePosition(label)
	if err == nil && at.mark != o.at {
		err = errNotOffered
	}
	return label, err
}

// snapshotList shows Raft the replica's snapshot.
type snapshotList struct{ *Replica }

func (s snapshotList) List() ([]*raft.SnapshotMeta, error) {
	if at := s.snapshot.Load(); at.index > 0 {
		return []*raft.SnapshotMeta{metaOf(at)}, nil
	}
	return nil, nil
}

func (s snapshotList) Open(string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	at, body, err := openSnapshot(s.o.Log)
	if err == nil && body == nil {
		err = errors.New("the snapshot has been removed")
	}
	if s.stopFor(err) != nil {
		return nil, nil, err
	}
	return metaOf(at), &offer{ReadCloser: body, at: at, ends: time.Now().Add(offerPatience)}, nil
}

func (snapshotList) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return nil, errors.ErrUnsupported
}

func metaOf(at *position) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, Index: at.index, Term: at.term, Configuration: configurationOf(at.members), ConfigurationIndex: at.membersFrom,
	}
}
