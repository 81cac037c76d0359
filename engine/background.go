package engine

import (
	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
	"hyperkv/resp"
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
