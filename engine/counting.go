package engine

// A command counts once, however many servers take part in it:
//
//	a client's command              where it runs: in a cluster at the leader, also if another node has forwarded it
//	one over a cluster's keyspace   at the client's node, not in each group
//	its writes on other servers     as applied. Only INFO of a replica has them among its commands, as in Redis
//	what forwarding itself sends    nowhere

// scattered is shard.Hooks.Scattered.
func (e *Engine) scattered(command int) bool {
	c := e.Table.all[command]
	return c.Scope != ScopeKeys && c.Flags&(Read|Write) != 0 && c.Shares == nil && c.Slot == nil && e.shardsAreGroups()
}

func (e *Engine) callsFromPrimary() (n uint64) {
	for _, s := range e.Shards.Shards {
		if counter := s.FromPrimary(); counter != nil {
			n += counter.Calls()
		}
	}
	return n
}

// applied is how many writes of Raft leaders, of other sites and of logs the shards have applied.
func (e *Engine) applied() (n uint64) {
	for _, s := range e.Shards.Shards {
		n += s.Applied()
	}
	return n
}

// Activity grows with each command that runs and each write that is applied. It tells a busy server from an idle one.
func (e *Engine) Activity() uint64 { return e.Calls() + e.applied() }
