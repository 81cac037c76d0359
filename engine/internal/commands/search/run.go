package search

import (
	"errors"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

const (
	never = math.MaxInt64
	// workPerLook is after how much work a query looks at the clock: about 20 µs.
	workPerLook = 2000
	// A query of up to loopArgBytesMax may have its event loop for loopNanos. If that is not enough, the next loopSkips queries of its
	// index do not try.
	loopArgBytesMax = 16 << 10
	loopNanos       = 2 * sliceNanos
	loopSkips       = 8
	// fetchPoll is how often a query looks whether the backlog's values have been read, or room has been made for them.
	fetchPoll = 200 * time.Microsecond

	// All queries and cursors together may have accounts.AllQueries. They count it in steps.
	queryBytesStep = 64 << 10
)

// A reading is the body of a command that reads the index in its first argument. It ends early by run.fail.
type reading func(r *run, args []string, w *resp.Writer)

// start tries the command on the event loop, and runs it again on a goroutine of its own if it would have to pause.
func (body reading) start(s *engine.Session, c *engine.Command, args [][]byte) bool {
	by, own := &caller{session: s, account: s.Account(), database: s.DB(), command: c.ID()}, schema.Strings(args)
	server := serverOf(s.Engine().Shards)
	if isShort(args) && engine.QueryOnLoop(s, c, args, func(w *resp.Writer) bool {
		onLoop, mark := *by, w.Len()
		onLoop.isOnLoop = true
		err := body.on(server, &onLoop, own, w)
		if err != nil {
			w.Buf = w.Buf[:mark]
			w.Error(err)
		}
		return err != errLeavesLoop
	}) {
		return true
	}
	s.Engine().Shards.LongAhead()
	engine.Query(s, c, args, func(w *resp.Writer) error { return body.on(server, by, own, w) })
	return true
}

func isShort(args [][]byte) bool {
	bytes := 0
	for _, arg := range args {
		bytes += len(arg) + 32
	}
	return bytes <= loopArgBytesMax
}

// inUnit runs the command inside MULTI or a script.
func (body reading) inUnit(c *shard.Call) error {
	return body.on(serverOf(c.Set()), callerOf(c), schema.Strings(c.Args), c.Reply)
}

func (body reading) on(s *server, by *caller, args []string, w *resp.Writer) error {
	mark := w.Len()
	err := s.execute(by, args[1], errUnknownIndex, func(r *run) {
		w.Buf = w.Buf[:mark]
		body(r, args[2:], w)
	})
	if err == errUnknownIndex && !resp.WordIs([]byte(args[0]), "FT.INFO") {
		return errNoSuchIndex(args[1])
	}
	return err
}

// A run is one attempt at a query: its hold on an index, its turn, its time and its memory. It is the inverted.Pacer and the
// aggregate.Meter. Owned by the query's goroutine.
type run struct {
	*caller
	server *server
	index  *index
	shards []*shard.Shard

	// fields is how many of the first fields of the index the run reads.
	fields int
	// holder is nil for a caller that holds all turns, or is on its loop.
	holder *shard.Holder
	// parts has the part of each shard that the run has been on. at is the position of the shard that it is on, or -1.
	parts []*part
	at    int
	// now is the time of the slice, and mayHide what Shard.MayHideKeys has said of that time.
	now     int64
	mayHide bool
	lease   *shard.Lease

	began, deadline, sliceEnd int64
	work, pauses              int
	// A run that mayKeepPortions, and runs out of memory, is followed by one that keepsPortions: see portions.go.
	mayKeepPortions, keepsPortions bool
	// statistics, unless nil, are those of a cursor's first portion.
	statistics *inverted.Statistics
	// isCounted reports whether the index has counted the run as a query.
	isCounted bool
	// bytes is the run's memory, of which the server has been told counted. bytesMax bounds that of its database.
	bytes, counted, bytesMax int64
	// profile is nil but for FT.PROFILE.
	profile *profile
	// groups are the synonyms that the run's queries use, for its errands.
	groups [][]string
	// ends are called when the run is over, without a turn.
	ends []func()
}

// An abort is the panic that ends a run.
type abort struct{ err error }

func (r *run) fail(err error) { panic(abort{err}) }

func (r *run) check(err error) {
	if err != nil {
		r.fail(err)
	}
}

// errAgain has a query begin again, because the index has been rebuilt or replaced under it.
var errAgain = errors.New("the query begins again")

var errLeavesLoop = errors.New("the query would have to wait on an event loop")

// execute runs a query on the index with a name or an alias. missing is the error if there is none.
func (s *server) execute(by *caller, name string, missing error, query func(*run)) error {
	for began, keepsPortions := clock.Monotonic(), false; ; {
		all := s.catalog.Load()
		at := all.find(by.database, name)
		if at < 0 {
			return missing
		}
		x := all.indexes[at]
		if !by.mayUse(x.Index, users.Read) {
			return errNoPermission
		}
		if by.isOnLoop && x.loopSkips.Load() > 0 {
			x.loopSkips.Add(-1)
			return errLeavesLoop
		}
		if !x.hold() {
			continue
		}
		shards := by.shardsIn(s.engine.Shards)
		r := &run{caller: by, server: s, index: x, shards: shards, parts: make([]*part, len(shards)), at: -1, began: began, fields: len(x.Fields),
			keepsPortions: keepsPortions}
		if err := r.attempt(query); err == errQueryMemory && r.mayKeepPortions {
			keepsPortions = true
		} else if err != errAgain {
			return err
		}
	}
}

func (r *run) attempt(query func(*run)) (err error) {
	r.setTimeout(r.server.engine.Params.Duration("search_timeout"))
	if r.bytesMax = r.server.memoryMax(); r.hasAllowance() {
		r.bytesMax = engine.WithinAllowance(r.session, r.bytesMax/2)
	}
	if r.sliceEnd = r.began + loopNanos; r.call == nil && !r.isOnLoop {
		r.holder = r.server.engine.Shards.NewHolder()
		r.server.processors <- struct{}{}
		r.sliceEnd = clock.Monotonic() + sliceNanos
	}
	defer func() {
		thrown := recover()
		a, isAbort := thrown.(abort)
		if thrown != nil && !isAbort {
			panic(thrown)
		}
		if err = a.err; err == errLeavesLoop && r.isCounted {
			r.index.queries.Add(-1)
		}
		r.end()
	}()
	query(r)
	return nil
}

func (r *run) end() {
	r.endLease()
	if r.leave(); r.holder != nil {
		<-r.server.processors
	}
	for _, end := range r.ends {
		end()
	}
	r.server.queryBytes.add(r.database, -r.counted)
	r.index.release()
}

// setTimeout counts from the arrival of the command. 0 is no limit. A query that holds all turns cannot be killed, so it gets no
// more than search_timeout. Nor does a tenant's.
func (r *run) setTimeout(d time.Duration) {
	if r.call != nil || r.hasAllowance() {
		if most := r.server.engine.Params.Duration("search_timeout"); most > 0 && (d == 0 || d > most) {
			d = most
		}
	}
	if r.deadline = r.began + int64(d); r.deadline <= r.began {
		r.deadline = never
	}
}

// isLate returns why the run has to end, or nil.
func (r *run) isLate() error {
	select {
	case <-r.server.engine.ShutdownRequested():
		return errShutdown
	default:
	}
	if r.assignment != nil && r.assignment.isGivenUp() {
		return errGivenUp
	}
	switch now := clock.Monotonic(); {
	case r.session != nil && r.call == nil && r.session.Killed():
		return errGivenUp
	case now > r.deadline, r.isAbandoned(now):
		return errTimeout
	case r.isOnLoop && now > r.sliceEnd:
		r.index.loopSkips.Store(loopSkips)
		return errLeavesLoop
	}
	return nil
}

// isAbandoned reports whether a query has passed search_timeout for a client that may be gone. A closed connection looks like a
// half-closed one, whose client waits for the reply. Safe for concurrent use.
func (r *run) isAbandoned(now int64) bool {
	if r.session == nil || r.call != nil || !engine.MayBeGone(r.session) {
		return false
	}
	most := r.server.engine.Params.Duration("search_timeout")
	return most > 0 && now-r.began > int64(most)
}

// enter takes the turn of the shard at a position, in place of the one that the run has, and returns the shard's part.
func (r *run) enter(at int) *part {
	if r.at == at {
		return r.parts[at]
	}
	r.leave()
	s := r.shards[at]
	switch {
	case r.holder != nil:
		r.holder.Enter(r.shards[at : at+1])
	case r.isOnLoop && !s.Set().EnterSoon(r.shards[at:at+1]):
		r.fail(errLeavesLoop)
	}
	if r.call != nil {
		r.now = r.call.Now
	} else {
		r.now = s.Set().Now()
	}
	r.at, r.mayHide = at, s.MayHideKeys(r.database, r.now)
	if r.parts[at] == nil {
		x := indexerOf(s)
		if x.follow(r.call != nil && r.call.InScript); r.call != nil {
			s.RefreshIndexes()
		}
		r.parts[at] = x.partOf(r.index)
	}
	if p := r.parts[at]; p == nil || p.isClosed {
		r.check(r.isLate())
		r.fail(errAgain)
	}
	return r.parts[at]
}

func (r *run) leave() {
	if r.at >= 0 && r.holder != nil {
		r.holder.Exit()
	} else if r.at >= 0 && r.isOnLoop {
		r.shards[r.at].Exit()
	}
	r.at = -1
}

// aside gives the turn and the processor away while wait runs, and then begins another slice on the same shard.
func (r *run) aside(wait func()) {
	if r.isOnLoop {
		r.fail(errLeavesLoop)
	}
	at := r.at
	r.pauses++
	r.leave()
	<-r.server.processors
	wait()
	r.server.processors <- struct{}{}
	if at >= 0 {
		r.enter(at)
	}
	r.sliceEnd = clock.Monotonic() + sliceNanos
}

// Pause implements inverted.Pacer.
func (r *run) Pause(work int) (hasPaused bool) {
	if r.work += work; r.work < workPerLook {
		return false
	}
	if r.work = 0; clock.Monotonic() < r.sliceEnd {
		return false
	}
	r.check(r.isLate())
	return r.endSlice()
}

func (r *run) endSlice() (hasPaused bool) {
	if r.call != nil {
		r.sliceEnd = clock.Monotonic() + sliceNanos
		return false
	}
	r.server.engine.Shards.LongAhead()
	r.aside(runtime.Gosched)
	return true
}

// Fail implements inverted.Pacer.
func (r *run) Fail(reply error) { r.fail(reply) }

// Spend implements aggregate.Meter. A row is the run's own, so the run may pause beside it.
func (r *run) Spend(work int) { r.Pause(work) }

// Charge implements inverted.Pacer and aggregate.Meter.
func (r *run) Charge(bytes int) {
	if r.bytes += int64(bytes); r.bytes > r.counted+queryBytesStep || r.bytes < r.counted-queryBytesStep {
		r.check(r.countBytes())
	}
}

// countBytes tells the server of the run's memory. The error says that the run has grown too much.
func (r *run) countBytes() error {
	added := max(r.bytes, 0) - r.counted
	inDatabase, all := r.server.queryBytes.add(r.database, added)
	if r.counted += added; added > 0 && r.bytesMax != never && (inDatabase > r.bytesMax || all > r.server.memoryMax()) {
		return errQueryMemory
	}
	return nil
}

// queryBytes is the memory of all queries and cursors. Safe for concurrent use.
type queryBytes struct {
	all        atomic.Int64
	byDatabase []atomic.Int64
}

func (q *queryBytes) add(database int, bytes int64) (inDatabase, all int64) {
	return q.byDatabase[database].Add(bytes), q.all.Add(bytes)
}

// bytesLeft is how much more the run may have.
func (r *run) bytesLeft() int { return int(max(r.bytesMax-r.bytes, 0)) }

func (s *server) memoryMax() int64 {
	return accounts.AllQueries.OrCeiling(s.engine.MaxMemory())
}

// catchUp enters a shard, and returns when its part has all that was written before.
func (r *run) catchUp(at int) *part {
	p := r.enter(at)
	r.check(r.awaitBacklog(p))
	return p
}

// needField is for a query that turns out to read one more field of the index. It may leave the run on another shard.
func (r *run) needField(field int) {
	if field < r.fields {
		return
	}
	r.fields = field + 1
	for at, p := range r.parts {
		if p != nil && !r.index.gauges[r.shards[at].Index].isBuilt.Load() {
			r.catchUp(at)
		}
	}
}

// isCurrent reports, without a turn, that catchUp would have nothing to do. The unit of a write that was answered may still be under
// way, but not on a shard whose turn is free.
func (r *run) isCurrent(at int) bool {
	s := r.shards[at]
	return s.Idle() && r.index.gauges[s.Index].isCurrent.Load()
}

// awaitBacklog works off the backlog of the shard that the run is on. The error is a reply.
func (r *run) awaitBacklog(p *part) error {
	x := indexerOf(r.shards[r.at])
	for ticket := p.writtenTicket; ; {
		loaded := x.loadedBytes
		err := x.advance(p, goal{ticket, r.fields}, r.sliceEnd, r.call != nil)
		r.Charge(x.loadedBytes - loaded)
		if err != errSliceOver && err != errFetching && err != errMakingRoom {
			return err
		}
		switch late := r.isLate(); {
		case late == errTimeout && p.lacks(r.fields):
			return schema.Errorf("LOADING the index is being built, and has %.0f %% of the keys", 100*r.index.progress())
		case late != nil:
			return late
		case err != errSliceOver:
			r.aside(func() { time.Sleep(fetchPoll) })
		default:
			r.endSlice()
		}
	}
}

// fetch loads the values of a batch of the shard that the run is on. They stay in memory until the next fetch or endLease.
func (r *run) fetch(b *batch) {
	if len(b.needs) == 0 || r.call != nil {
		return
	}
	set := r.server.engine.Shards
	needs := make(shard.Needs, len(set.Shards))
	needs[r.shards[r.at].Index] = b.needs
	r.aside(func() {
		r.lease.End()
		r.lease, _ = set.Fetch(needs, false) // without mustFit there is no error
	})
}

// openValue opens a document of the shard that the run is on. A value that is read from disk inside a unit stays in memory until
// the unit ends, and so counts as the query's.
func (r *run) openValue(into *reader, e keyspace.Entry) {
	if r.call != nil && shard.OnDisk(e) {
		r.Charge(shard.WholeBytes(e))
	}
	r.check(into.open(r.shards[r.at], r.index, e, r.now))
}

func (r *run) endLease() {
	if r.lease != nil {
		r.leave()
		r.lease.End()
		r.lease = nil
	}
}
