package group

import "time"

// stuckTimeouts is for how many timeouts Raft may refuse a leader's proposals. A transfer that does not
// end has it refuse them for ever (hashicorp/raft#696).
const stuckTimeouts = 2

// The proposer is the one goroutine that hands records to an instance, which keeps them in order.
type proposer struct {
	*instance
	proposals
	compacted uint64        // the index of the snapshot behind which the log was dropped
	patience  time.Duration // with a silent leader; 0 unless Raft's timer rests (election.go)
}

// proposals are those of one term.
type proposals struct {
	claimed      claim // attempt is 0 before the first
	last         *byte // the beginning of the last record
	lastAt       time.Time
	refusedSince time.Time
}

// run returns when the instance is to be closed.
func (p *proposer) run() {
	for tick := time.NewTimer(p.untilTick()); p.step(); {
		select {
		case <-p.wakeProposer:
		case <-p.roleChanged:
			p.watchLeader()
			p.announceRole()
		case <-tick.C:
			tick.Reset(min(p.watchLeader(), p.untilTick()))
			p.stalls.tick(p.timeout)
			p.skipHeartbeatPause()
			p.compact()
			p.releaseBacklog()
			p.handOverIfLoading()
		case <-p.reopen:
			return
		case <-p.ctx.Done():
			return
		}
	}
	p.logger.Warn("a transfer of leadership does not end; Raft is started again")
}

// step proposes what is due. False says that the instance is stuck.
func (p *proposer) step() bool {
	term, leads := p.leading()
	if !leads {
		return true
	}
	if term != p.claimed.term {
		p.proposals = proposals{claimed: claim{term: term}}
	}
	refused := p.wasRefused()
	if refused && time.Since(p.refusedSince) > stuckTimeouts*p.timeout {
		return false
	}
	// A claim is gone when its opening has arrived. By then its leadership is there, until it is decided.
	arrived, l := p.claim.Load() == nil, p.leadership.Load()
	switch {
	case refused || p.claimed.attempt == 0:
		p.open()
	case l != nil && l.claim == p.claimed:
		if ended := l.ended.Load(); !p.proposeBatches(l) && ended {
			p.open()
		}
	case arrived:
		p.open()
	}
	return true
}

// wasRefused says that the last record has not come to the log, which Raft does first with what it accepts. To
// be wrong about that costs an opening.
func (p *proposer) wasRefused() bool {
	if p.last == nil || p.storage.lastRecord.Load() == p.last {
		p.refusedSince = time.Time{}
		return false
	}
	if time.Since(p.lastAt) < p.timeout/ticksPerTimeout {
		return false
	}
	if p.refusedSince.IsZero() {
		p.refusedSince = time.Now()
	}
	return true
}

func (p *proposer) open() {
	if !p.transferring.Load() {
		p.claimed.attempt++
		p.claim.Store(new(p.claimed))
		p.propose(p.claimed.encode())
	}
}

// proposeBatches says whether some are left for later.
func (p *proposer) proposeBatches(l *Leadership) bool {
	for {
		full := l.Full()
		record, more := l.nextRecord()
		if record == nil {
			return more
		}
		if full {
			p.changed.raise()
		}
		p.propose(record)
	}
}

// propose returns when Raft's main loop has the record.
func (p *proposer) propose(record []byte) {
	p.raft.Apply(record, 0)
	p.last, p.lastAt = &record[0], time.Now()
}

// skipHeartbeatPause keeps Raft from sleeping for a random time after each heartbeat, only to have the next wait for
// its tick. Those timers would be most of what wakes an idle node. What Raft verifies is of no interest, and it is
// not asked while it waits for the disk, or the questions would pile up.
func (p *proposer) skipHeartbeatPause() {
	if _, leads := p.leading(); leads && p.storage.writingSince.Load() == nil {
		p.raft.VerifyLeader()
	}
}

// compact drops the log before a new snapshot, once Raft has read it that far. A follower that fetches an
// older snapshot needs what follows that.
func (p *proposer) compact() {
	index := p.snapshot.Load().index
	if index == p.compacted || p.raft.AppliedIndex() < index {
		return
	}
	p.compacted = index
	for _, o := range p.offers.Range {
		index = min(index, o.(*offer).at.index)
	}
	if p.o.Needed != nil {
		if needed, bytesMax := p.o.Needed(); bytesMax > 0 && needed < index {
			p.storage.dropBefore(index, max(bytesMax, p.o.SnapshotBytes/4))
			index = needed
		}
	}
	p.storage.dropBefore(index, p.o.SnapshotBytes/4)
	if p.o.SpareBytes != nil {
		p.storage.dropBefore(p.neededFrom(index), p.o.SpareBytes(p.snapshotBytes.Load()))
	}
}

// neededFrom lowers an index to the last entry of each follower that answers, and takes entries.
func (p *proposer) neededFrom(index uint64) uint64 {
	if c := p.contacts.Load(); c != nil && c.leads() {
		c.mu.Lock()
		matched := map[string]uint64{}
		for id, f := range c.followers {
			if time.Since(f.sent) < writeSlow {
				matched[NodeOf(id)] = f.matched.index
			}
		}
		c.mu.Unlock()
		for node, last := range matched {
			if p.o.Paused == nil || !p.o.Paused(node) {
				index = min(index, last)
			}
		}
	}
	return index
}
