package group

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A replica that has acknowledged entries without a sync and then lost power may have forgotten some. With
// its vote a leader could be elected that lacks them. So it is barred until it has found a floor, the end of a
// log that has all of them that any node still has:
//
//	the leader's log, when there is a leader
//	the newest log of all, when every voter answers
//
// It then votes only for candidates that reach the floor, and is admitted when its own log does.
// Safe for concurrent use.
type admission struct {
	barred atomic.Bool
	floor  atomic.Pointer[mark]
	waived atomic.Bool
}

func (a *admission) allows(last mark) bool {
	floor := a.floor.Load()
	return !a.barred.Load() || floor != nil && !last.before(*floor)
}

// Admit lets a barred replica vote with what it has, for a group in which a voter will not come back. Writes
// that only that voter still had are lost.
func (r *Replica) Admit() { r.admission.waived.Store(true) }

func (r *Replica) seekAdmission() {
	a := &r.admission
	if !a.barred.Load() {
		return
	}
	r.logger.Warn("the log may have lost its end; no vote until a leader or all voters have answered")
	for !a.allows(r.storage.last()) && !a.waived.Load() {
		if in := r.instance.Load(); in != nil {
			// Any floor will do, and a busy leader's newest is never reached.
			if floor, old := in.findFloor(), a.floor.Load(); floor != nil && (old == nil || floor.before(*old)) {
				a.floor.Store(floor)
			}
		}
		if !pause(r.ctx, r.timeout/2) {
			return
		}
	}
	if r.stopFor(r.o.Log.ClearLapse()) == nil {
		a.barred.Store(false)
		r.logger.Info("the replica votes again")
	}
}

// findFloor asks the others, and returns nil if too few have answered.
func (in *instance) findFloor() *mark {
	term := in.raft.CurrentTerm()
	voters := slices.DeleteFunc(in.latestMembers(), func(m Member) bool { return !m.Voter })
	answers := make([]*answer, len(voters))
	var asking sync.WaitGroup
	for i, m := range voters {
		asking.Go(func() {
			if m.ID == in.id {
				answers[i] = &answer{last: in.storage.last()}
			} else if a, err := in.call(in.ctx, m.ID, &request{kind: kindInquire}); err == nil {
				answers[i] = &a
			}
		})
	}
	asking.Wait()
	var newest *mark
	for _, a := range answers {
		switch {
		case a == nil:
		case a.yes && a.term >= term && a.last.term == a.term:
			return &a.last
		case newest == nil || newest.before(a.last):
			newest = &a.last
		}
	}
	if slices.Contains(answers, nil) {
		return nil
	}
	return newest
}
