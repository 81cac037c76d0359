package engine

import (
	"cmp"
	"strings"
	"time"

	"hyperkv/engine/internal/users"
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

// A provisionalLogin is such a login. Owned as the clusterSession is.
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

func (e *Engine) whyUsersAreUnknown() error {
	_, _, waiting := e.cluster.Leader(0)
	return cmp.Or(waiting, error(errUsersUnknown))
}

// loginNow is the state of a login that has just been made.
func (cs *clusterSession) loginNow(byName bool) provisionalLogin {
	account := cs.session.Account() // nil for a client that may do everything
	if account == nil || cs.engine.cluster.freshness() == topology.Current {
		return provisionalLogin{}
	}
	return provisionalLogin{user: account.User(), used: byName || cs.login.used}
}

// checkProvisionalLogin decides about a command of a session with a provisional login, before the gate does.
func (cs *clusterSession) checkProvisionalLogin(c *Command, args [][]byte) outcome {
	if c.fullName == "cluster|proxy" { // another node vouches for its own clients
		return commandProceeds
	}
	s, cluster := cs.session, cs.engine.cluster
	seen := cluster.changes.Load()
	freshness := cluster.freshness()
	switch {
	case (freshness == topology.Awaited || freshness == topology.Bootstrapping && !c.introductory()) && !cs.stalled():
		return cs.retryLater(seen)
	case !cs.reviewLogin(freshness):
		s.CloseAfterReply()
		return cs.reject(c, errUserChanged)
	case c.introductory(), !cs.hasProvisionalLogin():
	case !s.authenticated && !cs.engine.Accounts.Free():
		return cs.reject(c, resp.ErrNoAuth)
	case freshness != topology.Unconfirmed:
		if c.fullName == "replconf" { // a replica takes any error for an unknown option, and would go on without its port or capabilities
			s.CloseAfterReply()
		}
		return cs.reject(c, cs.engine.whyUsersAreUnknown())
	case cs.shares(c, args):
		_, err := cluster.Sharing()
		if err == nil && !cs.stalled() {
			return cs.retryLater(seen)
		}
		return cs.reject(c, cmp.Or(err, error(errUsersUnknown)))
	default:
		cs.login.used = true
	}
	return commandProceeds
}

// reviewLogin holds a provisional login against the users of now, and reports whether the session may stay.
func (cs *clusterSession) reviewLogin(freshness topology.Freshness) (stays bool) {
	s := cs.session
	login, user := &cs.login, s.info.account.Load().User()
	changed := user != login.user && user.String() != login.user.String()
	switch {
	case changed && login.used, s.authenticated && s.refuseStranger() != nil:
		return false
	case !login.used && (changed || freshness == topology.Current):
		s.arrive()
		return s.identify(s.info.conn.CertificateUsers) == nil
	case freshness == topology.Current:
		*login = provisionalLogin{}
	}
	return true
}

// ReviewLogins closes the clients whose provisional logins no longer hold, also those that only listen. A node calls it
// when it has adopted a topology, and when that has become Current.
func (e *Engine) ReviewLogins() {
	e.eachSession(func(s *Session) { s.cluster.reviewIdleLogin() })
}

func (cs *clusterSession) reviewIdleLogin() {
	switch s := cs.session; {
	case s.closed:
	case s.suspended == waitTransaction: // which owns the login
		time.AfterFunc(unblockRetry, func() { s.post(cs.reviewIdleLogin) })
	case cs.hasProvisionalLogin() && !cs.reviewLogin(cs.engine.cluster.freshness()):
		s.Kill(nil)
	}
}
