package search

import "hyperkv/internal/clock"

// The backlog of a part is long from its share of longBacklogWork on, and until half of that is left. Work is in bytes of text, and
// each document adds documentWork.
const longBacklogWork, longBacklogWorkMin, documentWork = 512 << 10, 16 << 10, 64

// pacing decides whether writers wait for the backlog of a part.
type pacing struct {
	isLong bool
	// excused is the work that a load has left, which does not make the backlog long. It falls by half of all work that is done. So
	// the load's documents and the writers share the indexer, and the backlog still shrinks.
	excused int
	// done and loads are the part's finished work and Shard.IndexLoads at the last review.
	done  uint64
	loads int64
}

// reviewBacklog holds writers only for a backlog that is being worked off. One that lacks memory may need their deletions.
func (x *indexer) reviewBacklog(p *part) {
	c, work := &p.pacing, p.BacklogWork()
	done, loads := p.Ticket()-uint64(work), x.shard.IndexLoads()
	if c.excused = min(max(c.excused-int(done-c.done)/2, 0), work); loads != c.loads {
		c.excused = work
	}
	c.done, c.loads = done, loads
	most := max(longBacklogWork/len(x.shard.Set().Shards), longBacklogWorkMin)
	if c.isLong {
		most /= 2
	}
	x.noteBacklog(p, work-c.excused > most && !p.isStalled())
}

// isStalled reports whether the backlog waits for memory, or for a value that cannot be read.
func (p *part) isStalled() bool {
	return p.isStarved || p.retryAt != 0 && clock.Monotonic() < p.retryAt+retryNanos
}

func (x *indexer) noteBacklog(p *part, isLong bool) {
	if p.pacing.isLong == isLong {
		return
	} else if p.pacing.isLong = isLong; isLong {
		p.index.lineage.longBacklogs.Add(1)
	} else {
		p.index.lineage.longBacklogs.Add(-1)
	}
	x.shard.NoteIndexBacklog(isLong)
}
