package search

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
)

// A caller is who has sent a command, as far as a query needs to know while its session waits. Immutable.
type caller struct {
	// session is nil for a log or a primary, and account for whoever may do everything.
	session  *engine.Session
	account  *users.Account
	database int
	command  int
	// call is nil unless the command holds all turns.
	call *shard.Call
	// isOnLoop reports whether the command runs on its session's event loop, where it must not wait.
	isOnLoop bool
	// In a cluster, gathering is set on the node of a query's client, and assignment on the nodes that run the query for that one.
	gathering  *gathering
	assignment *assignment
}

// shardsIn returns the shards whose documents the caller is to find.
func (by *caller) shardsIn(set *shard.Set) []*shard.Shard {
	switch {
	case by.assignment != nil:
		return by.assignment.shards
	case by.call != nil && set.Router.Clustered(): // a node may have spare shards
		return by.call.Shards()
	}
	return set.Shards
}

func callerOf(c *shard.Call) *caller {
	by := &caller{database: c.DB.Number, command: c.Command, call: c}
	if c.Client != nil && !c.Client.Primary && !c.Client.Loads {
		if by.session, _ = c.Client.Session.(*engine.Session); by.session != nil {
			by.account = by.session.Account()
		}
	}
	return by
}

// hasAllowance reports whether the caller is a tenant with a limit on memory.
func (by *caller) hasAllowance() bool {
	return by.session != nil && engine.WithinAllowance(by.session, 0) > 0
}

// mayUse reports whether the caller's rules cover every key that an index may have. So no reply, count or score can tell of a key
// that the user may not read.
func (by *caller) mayUse(definition *schema.Index, access users.Access) bool {
	return by.account == nil || by.account.User().CoversPrefixes(by.command, by.database, definition.Prefixes, access)
}
