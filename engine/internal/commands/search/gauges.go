package search

import (
	"sync/atomic"

	"golang.org/x/sys/cpu"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/engine/internal/indexes"
)

// gauges are what one part shows to those who take no turn. Written under the shard's turn.
type gauges struct {
	documents, backlog, bytes atomic.Int64
	// seen of about so many keys were walked, and isBuilt reports whether the part has all of them.
	seen, keys atomic.Int64
	isBuilt    atomic.Bool
	// isCurrent reports whether the part has all that was written, too.
	isCurrent atomic.Bool
	// isFilling is that of indexes.Totals, as of so many loads of the shard.
	isFilling atomic.Bool
	loads     atomic.Int64
	_         cpu.CacheLinePad
}

func (g *gauges) publish(p *part) {
	var c inverted.Counts
	p.Count(&c)
	g.documents.Store(c.Documents)
	g.backlog.Store(c.Backlog)
	g.bytes.Store(c.Bytes)
	seen := p.walk.keys
	if p.walk.isUnderWay {
		seen = min(p.walk.seen, seen)
	}
	g.seen.Store(int64(seen))
	g.keys.Store(int64(p.walk.keys))
	g.isBuilt.Store(!p.isBuilding())
	g.isFilling.Store((p.isBuilding() || p.pacing.excused > 0) && !p.isStalled())
	g.loads.Store(p.pacing.loads)
	g.isCurrent.Store(!p.isBuilding() && p.HasReached(everything) && !p.isProvisional)
}

// progress is the part of the keys that the walks of all shards have seen. It is 1 only if the index is built.
func (x *index) progress() float64 {
	seen, keys, isBuilt := int64(0), int64(0), true
	for i := range x.gauges {
		g := &x.gauges[i]
		seen, keys, isBuilt = seen+g.seen.Load(), keys+g.keys.Load(), isBuilt && g.isBuilt.Load()
	}
	if isBuilt {
		return 1
	}
	return min(float64(seen)/float64(max(keys, 1)), 0.99)
}

func (x *index) unlinkedVectors() (n int64) {
	for _, vectors := range x.Vectors {
		if vectors != nil {
			n += int64(vectors.Unlinked())
		}
	}
	return n
}

// Totals implements indexes.Catalog.
func (s *server) Totals() indexes.Totals {
	t := indexes.Totals{Progress: 1, QueryBytes: s.queryBytes.all.Load()}
	for _, x := range s.catalog.Load().indexes {
		progress := x.progress()
		if t.Indexes++; progress < 1 {
			t.Building, t.Progress = t.Building+1, min(t.Progress, progress)
		}
		t.UnlinkedVectors += x.unlinkedVectors()
		for i := range x.gauges {
			g := &x.gauges[i]
			t.Documents, t.Backlog, t.Bytes = t.Documents+g.documents.Load(), t.Backlog+g.backlog.Load(), t.Bytes+g.bytes.Load()
			t.IsFilling = t.IsFilling || g.loads.Load() != s.engine.Shards.Shards[i].IndexLoads() || g.isFilling.Load()
		}
	}
	return t
}
