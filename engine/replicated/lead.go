package replicated

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/effect"
	"hyperkv/internal/invariant"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A lead is a group.Leadership as the engine sees it. Safe for concurrent use.
type lead struct {
	*group.Leadership
	// givenUp is from when on replies wait for it no longer; nil until it has ended.
	givenUp atomic.Pointer[time.Time]
	// receipt is recorded with the next effects. It is nil unless a deed has all turns of the group.
	receipt []byte
	began   time.Time
	// goodFollowers is what Dataset.goodFollowers has counted, and holds until recountAt on the monotonic clock.
	goodFollowers, recountAt atomic.Int64

	mu    sync.Mutex
	news  []news // in the order of their batches
	taken uint64 // batches
}

// news is what is told once a batch is taken.
type news struct {
	batch uint64
	tell  func()
}

var readLevels = [...]group.ReadLevel{
	engine.ReadLinearizable: group.ReadLinearizable, engine.ReadQuorum: group.ReadQuorum,
	engine.ReadLeader: group.ReadLeader, engine.ReadStale: group.ReadLinearizable, // a lead that is over would be of any age
}

// Ticket implements engine.Guarantor.
func (l *lead) Ticket(level engine.ReadLevel) engine.Ticket {
	return engine.Ticket(l.Read(readLevels[level]))
}

// Outcome implements engine.Guarantor.
func (l *lead) Outcome(t engine.Ticket) (decided, kept bool) {
	if outcome := l.Leadership.Outcome(group.Ticket(t)); outcome != group.Pending {
		return true, outcome == group.Kept
	}
	at := l.givenUp.Load()
	return at != nil && time.Now().After(*at), false
}

// commit returns when the group has taken all that was recorded, and had no other leader by then.
func (l *lead) commit(ctx context.Context) error { return l.await(ctx, engine.ReadQuorum) }

// await returns when a reply could leave that was read at a level.
func (l *lead) await(ctx context.Context, level engine.ReadLevel) error {
	return l.awaitTicket(ctx, l.Ticket(level))
}

func (l *lead) awaitTicket(ctx context.Context, ticket engine.Ticket) error {
	for ctx.Err() == nil {
		if decided, kept := l.Outcome(ticket); kept {
			return nil
		} else if decided {
			break
		}
		soon, cancel := context.WithTimeout(ctx, time.Second)
		l.Await(soon, group.Ticket(ticket))
		cancel()
	}
	return cmp.Or(ctx.Err(), group.ErrNotLeader)
}

// whenTaken is engine.Cluster.WhenTaken. News are told under the lock, which keeps their order.
func (l *lead) whenTaken(tell func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if batch := l.Read(group.ReadLeader).Number; batch > l.taken {
		l.news = append(l.news, news{batch, tell})
	} else {
		tell()
	}
}

// took says that the next batch is taken.
func (l *lead) took() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.taken++; len(l.news) > 0 && l.news[0].batch <= l.taken; l.news = l.news[1:] {
		l.news[0].tell()
		l.news[0] = news{}
	}
}

// A recorder takes the effects of one shard. Owned by its turn.
type recorder struct {
	lead      *lead      // nil while it follows
	departure *departure // nil unless slots are being copied from it
	buffer    []byte
	_         [24]byte // so that two share no cache line
}

// recorderKeepBytes is the largest buffer that one keeps.
const recorderKeepBytes = 64 << 10

// record is the shard.EffectSink. Libraries of functions and search indexes are in no group's log: see sharing.
func (d *Dataset) record(shards []*shard.Shard, effects []effect.Effect) {
	r := &d.recorders[shards[0].Index]
	if r.lead == nil {
		return
	}
	batch, origin := effect.Builder{Tail: r.buffer[:0]}, uint8(originEffects)
	if r.lead.receipt != nil {
		batch.Tail, origin, r.lead.receipt = append(batch.Tail, r.lead.receipt...), originIntake, nil
	}
	effect.EachRun(effects, func(run []effect.Effect) {
		for i := range run {
			if name := run[i].Args[0]; !resp.WordIs(name, "FUNCTION") && !indexes.IsCommand(name) {
				batch.Append(run[i].Database, run[i].Args)
			}
			if r.departure != nil && run[i].Database >= shard.LedgerFirst {
				r.departure.ledgerChanged(&run[i])
			}
		}
	})
	if len(batch.Tail) == 0 && batch.Parts == nil {
		return
	}
	invariant.Assert(len(shards) == 1 || d.engine.Shards.SpansShards(), "a unit has changed keys with the turns of several groups")
	if batch.Parts != nil {
		r.lead.RecordParts(origin, d.clock.NowMillis(), append(batch.Parts, batch.Tail))
		r.buffer = nil // it may be the first part
		return
	}
	r.lead.Record(origin, d.clock.NowMillis(), batch.Tail)
	r.lead.Flush()
	if cap(batch.Tail) <= recorderKeepBytes {
		r.buffer = batch.Tail
	}
}

// WhenTaken implements engine.Cluster.
func (d *Dataset) WhenTaken(s *shard.Shard, f func()) {
	if l := d.recorders[s.Index].lead; l != nil {
		l.whenTaken(f)
	} else {
		f()
	}
}
