package engine

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
)

// TenantUsage is what a user or a database that has a limit uses of this server. A limit of 0 is none.
type TenantUsage struct {
	// Kind is "database" or "user". Name is the number of the database, or the user's name as url.QueryEscape writes it.
	Kind, Name string
	// In a cluster, MemoryBytes and MemoryBytesMax of a tenant with a limit on memory are for the shards that the node leads.
	MemoryBytes, MemoryBytesMax int64
	Connections, ConnectionsMax int64
	Commands                    uint64
	CommandsPerSecondMax        int64
	EvictedKeys                 uint64
	// What was refused because of each limit.
	WritesRefused, ConnectionsRefused, CommandsRefused uint64
}

// Tenants returns the use of all tenants: databases by their numbers, then users by their names. Safe for concurrent use.
func (e *Engine) Tenants() []TenantUsage {
	table := e.tenants.table.Load()
	if table == nil {
		return nil
	}
	all := slices.SortedFunc(table.all, func(a, b *tenant) int {
		if a.account != nil && b.account != nil {
			return cmp.Compare(a.account.Name(), b.account.Name())
		}
		return cmp.Compare(uint(a.database), uint(b.database)) // noDatabase comes last
	})
	databases := e.Stats().Databases
	usage := make([]TenantUsage, len(all))
	e.tenants.mu.Lock() // a quota has no usage before its table is published
	defer e.tenants.mu.Unlock()
	for i, t := range all {
		terms := t.terms.Load()
		u := TenantUsage{
			Kind: "database", Name: strconv.Itoa(t.database), Connections: t.seats.Load(),
			ConnectionsMax: terms.Connections, CommandsPerSecondMax: terms.CommandsPerSecond,
			EvictedKeys: t.memory.Evicted.Load(), WritesRefused: t.memory.Refused.Load(), ConnectionsRefused: t.connectionsRefused.Load(),
		}
		u.Commands, u.CommandsRefused = t.rate.counts()
		if t.account != nil {
			e.clients.mu.Lock()
			u.Kind, u.Name, u.Connections = "user", url.QueryEscape(t.account.Name()), e.clients.connections(t.account)
			e.clients.mu.Unlock()
		}
		if terms.quota != nil {
			u.MemoryBytes, u.MemoryBytesMax = terms.quota.Usage()
		} else {
			for _, number := range terms.databases {
				u.MemoryBytes += databases[number].Bytes
			}
		}
		usage[i] = u
	}
	return usage
}

func (ts *tenants) resetStats() {
	for t := range ts.current().all {
		t.rate.resetCounts()
		t.memory.Evicted.Store(0)
		t.memory.Refused.Store(0)
		t.connectionsRefused.Store(0)
	}
}

func (m metricsWriter) tenants(all []TenantUsage) {
	if len(all) == 0 {
		return
	}
	values := func(name, labels string, value func(TenantUsage) int64) {
		for _, u := range all {
			m.value(name, fmt.Sprintf("kind=%q,tenant=%q%s", u.Kind, u.Name, labels), float64(value(u)))
		}
	}
	family := func(name, kind, help string, value func(TenantUsage) int64) {
		m.family(name, kind, help)
		values(name, "", value)
	}
	family("hyperkv_tenant_memory_bytes", "gauge", "Memory of a tenant's databases.", func(u TenantUsage) int64 { return u.MemoryBytes })
	family("hyperkv_tenant_memory_max_bytes", "gauge", "A tenant's limit on memory, 0 for none.", func(u TenantUsage) int64 { return u.MemoryBytesMax })
	family("hyperkv_tenant_connections", "gauge", "Connections of a tenant.", func(u TenantUsage) int64 { return u.Connections })
	family("hyperkv_tenant_max_connections", "gauge", "A tenant's limit on connections, 0 for none.", func(u TenantUsage) int64 { return u.ConnectionsMax })
	family("hyperkv_tenant_commands_total", "counter", "Commands admitted for a tenant.", func(u TenantUsage) int64 { return int64(u.Commands) })
	family("hyperkv_tenant_max_commands_per_second", "gauge", "A tenant's limit on commands per second, 0 for none.",
		func(u TenantUsage) int64 { return u.CommandsPerSecondMax })
	family("hyperkv_tenant_evicted_keys_total", "counter", "Keys evicted for a tenant's limit on memory.", func(u TenantUsage) int64 { return int64(u.EvictedKeys) })
	const refusals = "hyperkv_tenant_refusals_total"
	m.family(refusals, "counter", "Commands and logins refused, by the tenant's limit that was reached.")
	values(refusals, `,limit="maxmemory"`, func(u TenantUsage) int64 { return int64(u.WritesRefused) })
	values(refusals, `,limit="maxclients"`, func(u TenantUsage) int64 { return int64(u.ConnectionsRefused) })
	values(refusals, `,limit="maxops"`, func(u TenantUsage) int64 { return int64(u.CommandsRefused) })
}
