package engine

import (
	"slices"
	"strings"

	"hyperkv/engine/internal/proxynote"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// tenancy is the tenants that a session belongs to. Owned as the session is.
type tenancy struct {
	// user and database were found in table, for account and db. Either may be nil.
	table          *tenantTable
	account        *users.Account
	db             int
	user, database *tenant
	// any reports whether the session has one of these, or a payer.
	any bool

	// seated reports whether the session counts as a connection of database.
	seated bool
	// seatless reports whether the session is that of a job, and so no connection.
	seatless bool
	// paid reports whether the command at hand has been counted before it had to wait.
	paid bool

	calls forwardedCalls
}

// isMetered reports whether a command counts towards a limit on commands per second. A command that changes the state of its
// connection does not: if MULTI or SELECT were refused in a pipeline, the commands behind it would run outside the transaction or in
// the wrong database. Neither does an operator's command, so that no limit can keep itself from being lifted.
func isMetered(c *Command) bool {
	switch name := c.fullName; name {
	case "bulkdel|status", "bulkdel|list", "bulkdel|stop": // the job may be using up the limit
		return false
	case "select", "unwatch", "asking", "readonly", "readwrite", "unsubscribe", "punsubscribe", "sunsubscribe":
		return false
	default:
		return c.Flags&(NoAuth|Transparent|Admin) == 0 && !strings.HasPrefix(name, "client|")
	}
}

// isTenant reports whether the session's next command belongs to a tenant.
func (s *Session) isTenant() bool {
	table := s.engine.tenants.table.Load()
	return table != nil && s.findTenants(table)
}

// findTenants is isTenant while there are tenants. A session that has left its database gives up its seat.
func (s *Session) findTenants(table *tenantTable) bool {
	t := &s.tenancy
	if account, db := s.info.account.Load(), s.commandDatabase(); t.table != table || t.account != account || t.db != db {
		t.table, t.account, t.db, t.user = table, account, db, table.users[account]
		if database := table.databases[db]; database != t.database {
			t.leaveSeat()
			t.database = database
		}
		payer := t.choosePayer()
		t.any = t.user != nil || t.database != nil || payer != nil
		s.memory.setPayer(payer)
	}
	return t.any
}

func (t *tenancy) leaveSeat() {
	if t.seated {
		t.seated = false
		t.database.seats.Add(-1)
	}
}

// takeSeat counts the session as a connection of its database, unless that has too many.
func (t *tenancy) takeSeat() error {
	for database := t.database; !t.seated && !t.seatless; {
		terms, seats := database.terms.Load(), database.seats.Load()
		if terms.Connections > 0 && seats >= terms.Connections {
			database.connectionsRefused.Add(1)
			return terms.errConnections
		}
		t.seated = database.seats.CompareAndSwap(seats, seats+1)
	}
	return nil
}

// awaitsQuota reports whether a command has to wait for the session's earlier commands before the gate judges it. The command
// would be refused for its tenant's memory, and one of the earlier commands may be a deletion.
func awaitsQuota(s *Session, c *Command) bool {
	return c.Is(DenyOOM) && s.engine.Shards.IsQuotaExhausted(s.commandDatabase()) && !s.fence()
}

func argumentBytes(args [][]byte) (n int) {
	for _, arg := range args {
		n += len(arg)
	}
	return n
}

// checkTenant holds a client's command against the limits of its user and its database.
func (a attempt) checkTenant() error {
	s, t := a.session, &a.session.tenancy
	if a.flags&DenyOOM != 0 {
		db := t.db
		if s.multi == nil {
			db, _ = a.command.grownDatabase(db, a.args)
		}
		if err := a.engine.Shards.QuotaRefusal(db); err != nil {
			return err
		}
		if err := a.engine.Shards.OversizeRefusal(db, argumentBytes(a.args)); err != nil {
			return err
		}
	}
	if err := a.checkBuffers(); err != nil {
		return err
	}
	if t.paid || !a.command.metered || s.Proxied() { // the node of its client has counted a forwarded command
		return nil
	}
	if t.database == nil || !a.command.usesDatabase || (t.seatless || a.command.startsJob()) && isOperator(t.account) {
		return spendToken(s.loop.index, t.user)
	}
	if err := t.takeSeat(); err != nil {
		return err
	}
	return spendToken(s.loop.index, t.user, t.database)
}

// spendToken counts a command on a loop for all of the tenants, or refuses the command if one of them is at its limit. A tenant may
// be nil.
func spendToken(loop int, charged ...*tenant) error {
	for _, t := range charged {
		if t != nil && !t.rate.admits(loop, clock.Monotonic) {
			return t.terms.Load().errRate
		}
	}
	for _, t := range charged {
		if t != nil {
			t.rate.spend(loop)
		}
	}
	return nil
}

// countScriptCall charges a script's command to its tenants. The script is not stopped halfway: its tenants' next commands pay.
func (a attempt) countScriptCall() error {
	table := a.engine.tenants.current()
	if a.command.metered {
		a.script.chargeCall(table.users[a.session.Account()])
	}
	if a.command.usesDatabase {
		a.script.chargeCall(table.databases[a.script.Database])
	}
	return nil
}

func (a attempt) checkScriptQuota() error {
	db, _ := a.command.grownDatabase(a.script.Database, a.args)
	return a.engine.Shards.QuotaRefusal(db)
}

// grownDatabase returns the database to which the command may add, if it runs in the selected one.
func (c *Command) grownDatabase(selected int, args [][]byte) (db int, grows bool) {
	if c.Passage != nil {
		if p, ok := c.Passage(selected, args); ok && p.To != selected {
			return p.To, true
		}
	}
	return selected, c.Is(DenyOOM)
}

// refuseOverQuota makes room in the database to which the command may add. It returns nil, or a handler that refuses the command.
func (c *Command) refuseOverQuota(call *shard.Call) shard.Handler {
	db, grows := c.grownDatabase(call.DB.Number, call.Args)
	if !grows {
		return nil
	}
	if reply, refused := call.OversizeRefusal(db, argumentBytes(call.Args)).(resp.Error); refused {
		return rejectWith(reply)
	}
	if reply := call.MakeRoomIn(db); reply != "" {
		call.CountQuotaRefusal(db, reply)
		return rejectWith(reply)
	}
	return nil
}

func rejectWith(reply resp.Error) shard.Handler {
	return func(*shard.Call) error { return shard.Rejected{Reply: reply} }
}

// TryLogin is Login, unless the user has as many connections as its limit allows, or may not read what the session is sent.
func (s *Session) TryLogin(account *users.Account) error {
	if hasForbiddenPushes(s, account) {
		return errLoginForbidsPushes
	}
	if t := s.engine.tenants.current().users[account]; t != nil {
		if terms := t.terms.Load(); terms.Connections > 0 && !s.engine.clients.setAccountWithin(s, account, terms.Connections) {
			t.connectionsRefused.Add(1)
			return terms.errConnections
		}
	}
	s.Login(account)
	return nil
}

// setAccountWithin is setAccount, unless that would give the account more connections than a limit.
func (r *registry) setAccountWithin(s *Session, account *users.Account, limit int64) (set bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.info.account.Load() != account && int64(len(r.byAccount[account])) >= limit && r.connections(account) >= limit {
		return false
	}
	r.move(s, account)
	return true
}

// connections counts the clients of an account, without jobs and the connections on which other nodes forward commands. mu is held.
func (r *registry) connections(account *users.Account) (n int64) {
	for s := range r.byAccount[account] {
		if !s.info.deputy.Load() {
			n++
		}
	}
	return n
}

// Commands count at the node of their client, but only the leader sees what a forwarded script calls. So the leader collects those
// counts, and the client's node asks for them behind each script of a tenant.

// forwardedCalls is a session's part in that. Owned as the session is.
type forwardedCalls struct {
	// unreported are the counts at the leader, by database, and under noDatabase that of the user.
	unreported map[int]int64
	// At the client's node, last is the cost of the last script, 0 before the first, and expected that of the scripts under way.
	last, expected int64
}

// underWayParts is the part of a second's commands that the forwarded scripts of one pipeline may be expected to call.
const underWayParts = 10

var askCalls = proxynote.Append(nil, proxynote.Calls)

// runsScript reports whether the command at hand is a script, or the EXEC of one.
func runsScript(s *Session, c *Command) bool {
	return c.Script != nil || c.aborts && slices.ContainsFunc(s.multi.commands, func(q queued) bool { return q.command.Script != nil })
}

// expectCalls notes a script that is being forwarded, and reports whether the session's next command has to wait for its count.
func (t *tenancy) expectCalls() (waits bool) {
	calls := &t.calls
	calls.expected += calls.last
	return slices.ContainsFunc([]*tenant{t.user, t.database}, func(limited *tenant) bool {
		if limited == nil {
			return false
		}
		rate := limited.rate.perSecond.Load()
		return rate > 0 && (calls.last == 0 || calls.expected >= rate/underWayParts)
	})
}

// chargeCall counts a script's command for a tenant, which may be nil.
func (r *ScriptRun) chargeCall(t *tenant) {
	switch own := &r.Session.tenancy; {
	case t == nil:
	case r.Session.Proxied():
		if own.calls.unreported == nil {
			own.calls.unreported = map[int]int64{}
		}
		own.calls.unreported[t.database]++
	default:
		t.rate.charge(r.task.loop.index, clock.Monotonic)
	}
}

// ReportScriptCalls tells another node how many commands the scripts of its client have called since the last report.
func (c *Context) ReportScriptCalls() error {
	counts := c.Session.tenancy.calls.unreported
	c.Reply.Array(2 * len(counts))
	for database, count := range counts {
		c.Reply.Int(int64(database))
		c.Reply.Int(count)
	}
	clear(counts)
	return nil
}

// chargeReportedCalls takes in the reply of ReportScriptCalls.
func chargeReportedCalls(s *Session, user string, reply []byte) {
	table, calls := s.engine.tenants.current(), &s.tenancy.calls
	report, _, _ := resp.ReadValue(reply)
	calls.last, calls.expected = 1, 0
	for pairs := report.Elems; len(pairs) >= 2; pairs = pairs[2:] {
		t, count := table.databases[int(pairs[0].Int)], pairs[1].Int
		if pairs[0].Int == noDatabase {
			t = table.users[s.engine.Accounts.Find(user)]
		}
		if calls.last = max(calls.last, 1+count); t != nil {
			t.rate.chargeMany(s.loop.index, count, clock.Monotonic)
		}
	}
}
