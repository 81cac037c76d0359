package engine

import (
	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// What a command needs that starts a job: work that goes on for long, and sends commands of its own.

// Background runs work on a goroutine of its own. When the server stops, stop is called, and the server waits for work
// before it saves and closes its data. False means that the server is stopping already, and that work does not run.
func (e *Engine) Background(work, stop func()) bool {
	t := &e.transfers
	if !t.begin() {
		return false
	}
	over := make(chan struct{})
	go func() {
		defer close(over)
		work()
	}()
	go func() {
		defer t.running.Done()
		select {
		case <-over:
			return
		case <-t.ending:
		case <-e.shutdown:
		}
		stop()
		<-over
	}()
	return true
}

// NewClientAs is NewClient for a job that acts for a user in a database. CLIENT LIST shows the client under the name. The
// client does not count towards the connections of a tenant, and deletes nothing once SWAPDB has exchanged the database.
func (e *Engine) NewClientAs(account *users.Account, db int, name string) (*Client, error) {
	c, err := e.NewClient()
	if err != nil {
		return nil, err
	}
	c.session.info.deputy.Store(true)
	c.session.tenancy.seatless = true
	c.session.client.PinnedAt = clock.Monotonic()
	c.session.Login(account)
	c.session.Select(db)
	c.session.SetName(name)
	return c, nil
}

// ChargeJob counts a command that a job forwards to a leader, which does not count it. False means that the user or the database
// is at its limit on commands per second, and that the command has to wait. Safe for concurrent use.
func (e *Engine) ChargeJob(account *users.Account, db int) bool {
	table := e.tenants.current()
	if isOperator(account) {
		return spendToken(0, table.users[account]) == nil
	}
	return spendToken(0, table.users[account], table.databases[db]) == nil
}

// isOperator reports whether the jobs of a user are spared the limits of their database, which are there for its tenant.
func isOperator(account *users.Account) bool { return account == nil || !account.User().Confined() }

// startsJob reports whether the command is BULKDEL.
func (c *Command) startsJob() bool { return c.parent != nil && c.parent.fullName == "bulkdel" }

// BlockFor is Block without a timeout, for a command that counts in the statistics and whose reply may be an error.
func (s *Session) BlockFor(c *Command, reply func(w *resp.Writer) error, over func()) (wake func()) {
	return s.Block(0, func(w *resp.Writer) {
		if err := reply(w); err != nil {
			w.Error(err)
			s.loop.counter.Failed(c.id)
			s.loop.errors.count(err)
		}
		s.loop.counter.Ran(c.id, 0)
	}, over)
}

// Aside runs work on a goroutine of its own, while the session waits for what it replies;
// other sessions go on. An error of it is the reply. It is called from a command's Start.
func (s *Session) Aside(c *Command, work func(w *resp.Writer) error) {
	b := &blocking{command: c}
	b.suspend(s)
	loop, proto := s.loop, s.proto
	go func() {
		w := resp.Writer{Proto: proto}
		if err := work(&w); err != nil {
			w.Buf = w.Buf[:0]
			w.Error(err)
			loop.post(func() {
				loop.counter.Failed(c.id)
				loop.errors.count(err)
			})
		}
		b.pending.reply = w.Buf
		loop.complete(&b.pending)
	}()
}

// DoOnShard is shard.Shard.Do for a goroutine that may outlive the engine, and for an f that changes no key. It reports
// false once the server stops. f may then still run, so the caller must leave alone what f touches.
func (e *Engine) DoOnShard(s *shard.Shard, f func()) bool {
	return e.doOnShardUntil(e.shutdown, s, f)
}

func (e *Engine) doOnShardUntil(end <-chan struct{}, s *shard.Shard, f func()) bool {
	job := &shardJob{f: f, over: make(chan struct{})}
	e.posting.RLock()
	select {
	case <-end:
	default:
		s.Post(&job.Node, job)
	}
	e.posting.RUnlock()
	select {
	case <-job.over:
		return true
	case <-end:
		return false
	}
}

type shardJob struct {
	shard.Node
	f    func()
	over chan struct{}
}

// RunOn implements shard.Job.
func (j *shardJob) RunOn(*shard.Shard) {
	j.f()
	close(j.over)
}

// Query is AsideWithShards for a command that counts in the statistics and the slow log, with the time until its reply.
func Query(s *Session, c *Command, args [][]byte, work func(w *resp.Writer) error) {
	fetches, answer, own := &s.engine.fetches, s.Later(c, cloneArgs(args)...), resp.Writer{Proto: s.proto}
	fetches.Go(func() {
		err := work(&own)
		answer(func(w *resp.Writer) error {
			if err == nil {
				w.Buf = own.Buf
			}
			return err
		})
	})
}

// Once a session's queries have had its loop for loopQueryNanosMax in a row, the session yields.
const loopQueryNanosMax = 1_000_000

// QueryOnLoop tries a command on the loop, which saves a short one the cost of another goroutine. try must not wait, and reports
// whether it has written the reply. If QueryOnLoop reports false, Query has to follow.
func QueryOnLoop(s *Session, c *Command, args [][]byte, try func(w *resp.Writer) (isAnswered bool)) bool {
	start, w := clock.TakeStamp(), s.answer()
	mark := w.Len()
	if s.engine.foreignOnly || !try(&w) {
		return false
	}
	nanos := clock.TakeStamp().Since(start)
	s.loopQueryNanos += nanos
	s.info.commands.Add(1)
	s.countParts(c, args, w.Buf[mark:], nanos)
	s.answered(&w, mark, s.takeDrop())
	return true
}

// AsideWithShards is Aside for short work that takes turns of shards: the engine is not closed under it.
func (s *Session) AsideWithShards(c *Command, work func(w *resp.Writer) error) {
	fetches := &s.engine.fetches
	fetches.Add(1)
	s.Aside(c, func(w *resp.Writer) error {
		defer fetches.Done()
		return work(w)
	})
}

// StartInSteps is the Start of a read with ScopeAll that takes the turns of its shards only for moments, by DoOnShard. work runs on a
// goroutine of its own, and writes the reply. In a cluster it is given the shards of the group that has admitted the command.
func StartInSteps(s *Session, c *Command, args [][]byte, work func(shards []*shard.Shard, w *resp.Writer) error) {
	shards := s.loop.crossing.within
	if shards == nil {
		shards = s.engine.Shards.Shards
	}
	s.info.commands.Add(1)
	args, began, wait, w := cloneArgs(args), clock.TakeStamp(), &pending{session: s}, resp.Writer{Proto: s.proto}
	wait.finished = func() { s.countParts(c, args, wait.reply, clock.TakeStamp().Since(began)) }
	s.pipeline.wait(wait, 0, s.takeDrop())
	s.suspend(waitPipeline)
	loop := s.loop
	s.engine.fetches.Go(func() {
		if err := work(shards, &w); err != nil {
			w.Reset()
			w.Error(err)
		}
		wait.reply = w.Buf
		loop.complete(wait)
	})
}
