package group

// Status is what a replica knows of itself and its group.
type Status struct {
	Leader  string
	Term    uint64
	Members []Member // the latest, committed or not
	// Indexes in the log.
	Last, Committed, Applied, Snapshot uint64

	Voter    bool
	Leading  bool   // its state runs commands
	Leased   bool   // and may be read without asking
	Loading  bool   // its state is not ready
	Barred   bool   // it may have forgotten entries, and has no free vote
	Rebuilds uint64 // how often its state was loaded again
}

// Status tells how the replica stands.
func (r *Replica) Status() Status {
	s := Status{
		Leader: r.Leader(), Applied: r.applied.Load(), Committed: r.committed.Load(), Snapshot: r.snapshot.Load().index,
		Loading: r.loading.Load(), Barred: r.admission.barred.Load(), Rebuilds: r.rebuilds.Load(),
	}
	if l := r.leadership.Load(); l != nil && !l.ended.Load() {
		s.Leading, s.Leased = true, l.contacts.leased()
	}
	if in := r.instance.Load(); in != nil {
		s.Term, s.Last, s.Members = in.raft.CurrentTerm(), in.raft.LastIndex(), in.latestMembers()
		s.Voter = roleIn(s.Members, r.id) == Voter
	}
	return s
}

// Leader is the member that was elected, "" if none is known. If it is this one, the state has been told to
// Lead or waits for it.
func (r *Replica) Leader() string {
	in := r.instance.Load()
	if in == nil {
		return ""
	}
	_, id := in.raft.LeaderWithID()
	return string(id)
}

// Loading is Status.Loading.
func (r *Replica) Loading() bool { return r.loading.Load() }

// LacksRoomForSnapshot reports whether the replica is behind because the leader's snapshot does not fit.
func (r *Replica) LacksRoomForSnapshot() bool { return r.snapshotUnfit.Load() }

// Restoring reports whether the replica is loading a snapshot, or fetching one from the leader. The retries of a failed fetch
// do not count: they may never end.
func (r *Replica) Restoring() bool { return r.restoring.Load() > 0 }
