package engine

import (
	"cmp"
	"strings"
	"time"

	"hyperkv/engine/users"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// The users of a cluster are part of its topology. While a node's topology is not Current, each login is provisional,
// also that of a new connection as the default user. What a command of such a session does depends on the Freshness:
//
//	Awaited         it waits, stallMillisMax at most; then as for Absent
//	Bootstrapping   the same, but an introductory command runs at once
//	Absent          an introductory command runs, by the users of the node's configuration; any other gets CLUSTERDOWN
//	Unconfirmed     it runs, by the users that the node has stored: an operator must get in to repair a lost majority.
//	                But a command that changes users, settings or libraries waits for the confirmation, or fails
//
// If the user turns out to be different, a session that has relied on its login is closed. One that has not is as new.

// A provisionalLogin is such a login. Owned as the visit is.
type provisionalLogin struct {
	user *users.User // as the user was at the login; nil if the login is not provisional
	used bool        // the client has logged in by name, or has run more than introductory commands
}

const (
	errUsersUnknown resp.Error = "CLUSTERDOWN this node has yet to learn the users of its cluster"
	errUserChanged  resp.Error = "NOAUTH The user has changed while this node was out of touch with its cluster. Connect again."
)

// introductory reports whether the command shows no data and no setting, and changes only its own connection.
func (c *Command) introductory() bool {
	switch c.fullName {
	case "ping", "echo", "time", "auth", "hello", "quit", "reset", "select", "multi", "discard", "info", "role", "command",
		"readonly", "readwrite", "asking", "client|id", "client|setname", "client|getname", "client|setinfo",
		"cluster|status", "cluster|info", "cluster|nodes", "cluster|slots", "cluster|shards", "cluster|myid", "cluster|keyslot", "cluster|help":
		return true
	}
	return strings.HasPrefix(c.fullName, "command|")
}

// UsersUnknown says why a node lets nobody in at present. It is nil on a single server.
func (e *Engine) UsersUnknown() error {
	if e.cluster == nil || e.cluster.freshness() <= topology.Unconfirmed {
		return nil
	}
	return e.whyUsersAreUnknown()
}

func (e *Engine) whyUsersAreUnknown() error {
	_, _, waiting := e.cluster.Leader(0)
	return cmp.Or(waiting, error(errUsersUnknown))
}

func (s *Session) hasProvisionalLogin() bool { return s.visit != nil && s.visit.login.user != nil }

// noteLogin is called when the session has become the user of an account, nil for one that may do everything.
func (s *Session) noteLogin(account *users.Account, byName bool) {
	switch v := s.visit; {
	case v == nil:
	case account == nil || s.engine.cluster.freshness() == topology.Current:
		v.login = provisionalLogin{}
	default:
		v.login = provisionalLogin{user: account.User(), used: byName || v.login.used}
	}
}

// checkLogin decides about a command of a session with a provisional login, before the gate does.
func (s *Session) checkLogin(c *Command, args [][]byte) admission {
	if c.fullName == "cluster|proxy" { // another node vouches for its own clients
		return admitted
	}
	cluster := s.engine.cluster
	seen := cluster.changes.Load()
	freshness := cluster.freshness()
	switch {
	case (freshness == topology.Awaited || freshness == topology.Bootstrapping && !c.introductory()) && !s.stalled():
		return s.park(seen)
	case !s.reviewLogin(freshness):
		s.CloseAfterReply()
		return s.turnAway(c, errUserChanged)
	case c.introductory(), !s.hasProvisionalLogin():
	case !s.authenticated && !s.engine.Accounts.Free():
		return s.turnAway(c, resp.ErrNoAuth)
	case freshness != topology.Unconfirmed:
		return s.turnAway(c, s.engine.whyUsersAreUnknown())
	case s.shares(c, args):
		_, err := cluster.Sharing()
		if err == nil && !s.stalled() {
			return s.park(seen)
		}
		return s.turnAway(c, cmp.Or(err, error(errUsersUnknown)))
	default:
		s.visit.login.used = true
	}
	return admitted
}

// reviewLogin holds a provisional login against the users of now, and reports whether the session may stay.
func (s *Session) reviewLogin(freshness topology.Freshness) (stays bool) {
	login, user := &s.visit.login, s.info.account.Load().User()
	changed := user != login.user && user.String() != login.user.String()
	switch {
	case changed && login.used, s.refuseStranger() != nil:
		return false
	case !login.used && (changed || freshness == topology.Current):
		s.arrive()
		s.identify(s.info.conn.CertificateUsers)
	case freshness == topology.Current:
		*login = provisionalLogin{}
	}
	return true
}

// ReviewLogins closes the clients whose provisional logins no longer hold, also those that only listen. A node calls it
// when it has adopted a topology, and when that has become Current.
func (e *Engine) ReviewLogins() { e.eachSession((*Session).reviewIdleLogin) }

func (s *Session) reviewIdleLogin() {
	switch {
	case s.closed:
	case s.hold == holdExec: // a transaction has the login
		time.AfterFunc(unblockRetry, func() { s.post(s.reviewIdleLogin) })
	case s.hasProvisionalLogin() && !s.reviewLogin(s.engine.cluster.freshness()):
		s.Kill(nil)
	}
}
