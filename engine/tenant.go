package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"hyperkv/engine/internal/tenantshare"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/config"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A tenant is a user or a database that has a limit. Users get limits by ACL rules, and databases by the setting database_limits.
//
//	memory                a shard.Quota on the database, or on the databases that the user is confined to
//	buffers               an allowance for what its connections hold, if it has a limit on memory (tenant_buffers.go)
//	connections           of a user: counted at the login. Of a database: a seat, taken by the first command on its keys
//	commands per second   a rateLimiter, asked by the gate (tenant_gate.go)
//
// Safe for concurrent use.
type tenant struct {
	account  *users.Account // nil for a database
	database int

	terms atomic.Pointer[tenantTerms]
	rate  rateLimiter
	seats atomic.Int64 // connections that use the database

	buffers            tenantBuffers
	memory             shard.QuotaCounts
	connectionsRefused atomic.Uint64
}

// tenantTerms are a tenant's limits, with what follows from them. Immutable.
type tenantTerms struct {
	config.TenantLimits
	who   string       // "user shop" or "database 1"
	quota *shard.Quota // nil without a limit on memory
	// databases hold the tenant's keys. There are none for a user who is not confined.
	databases                           []int
	errRate, errConnections, errBuffers error
}

// tenantTable is all tenants of a moment. Immutable.
type tenantTable struct {
	users     map[*users.Account]*tenant
	databases map[int]*tenant
}

// tenants keeps the table. Safe for concurrent use.
type tenants struct {
	table atomic.Pointer[tenantTable] // nil while there is no tenant
	mu    sync.Mutex                  // held by whoever replaces the table
	// triesCommand reports whether the engine is a Scratch that runs a client's command.
	triesCommand atomic.Bool
	// triedShare is the ScriptShare of that client, whose user the Scratch may lack.
	triedShare atomic.Pointer[tenantshare.Share]
}

var errQuotaWithBackend = errors.New("maxmemory= of a tenant cannot be used with a storage_backend, which moves values between memory and disk")

// hasQuotaSupport goes by the configuration, since the backend is attached after the engine is built.
func (e *Engine) hasQuotaSupport() bool { return e.config.StorageBackend == "memory" }

// checkQuotaSupport refuses a new limit on memory where there is a storage backend. t has the limit so far, and may be nil. A node
// refuses only its own clients: a limit that the cluster has must not keep the node from the other limits and rules beside it.
func (e *Engine) checkQuotaSupport(t *tenant, memoryBytes int64, byClient bool) error {
	switch {
	case memoryBytes == 0 || e.hasQuotaSupport():
	case e.config.EnableClustering && (!byClient || t != nil && t.terms.Load().MemoryBytes == memoryBytes):
	default:
		return errQuotaWithBackend
	}
	return nil
}

// followTenants makes the tenants of the configuration, and follows database_limits.
func (e *Engine) followTenants() error {
	e.Params.OnChange("database_limits", e.setDatabaseLimits)
	if err := e.setDatabaseLimits(e.Params.String("database_limits")); err != nil {
		return fmt.Errorf("database_limits: %w", err)
	}
	e.reviewUsers(e.Accounts.accounts()...)
	return nil
}

func (e *Engine) setDatabaseLimits(text string) error {
	all, err := config.ParseDatabaseLimits(text)
	if err != nil {
		return err
	}
	for number, limits := range all {
		if number >= e.config.Databases {
			return fmt.Errorf("there is no database %d: the setting databases is %d", number, e.config.Databases)
		}
		if err := e.checkQuotaSupport(e.tenants.current().databases[number], limits.MemoryBytes, e.tenants.triesCommand.Load()); err != nil {
			return err
		}
	}
	e.tenants.mu.Lock()
	defer e.tenants.mu.Unlock()
	old := e.tenants.current()
	next := &tenantTable{users: old.users, databases: map[int]*tenant{}}
	for number, limits := range all {
		t := old.databases[number]
		if t == nil {
			t = e.newTenant(nil, number)
		}
		e.setTerms(t, limits, []int{number})
		next.databases[number] = t
	}
	e.publishTenants(next)
	return nil
}

// reviewUsers makes the tenants agree with users who may have changed, or are deleted.
func (e *Engine) reviewUsers(accounts ...*users.Account) {
	if e.Shards == nil { // followTenants will come
		return
	}
	e.Accounts.restricted.review(accounts)
	e.Accounts.warnOfOpenDefault()
	e.tenants.mu.Lock()
	defer e.tenants.mu.Unlock()
	old := e.tenants.current()
	var next *tenantTable
	for _, account := range accounts {
		u, t := account.User(), old.users[account]
		limited := u.Limits() != users.Limits{}
		if t == nil && !limited {
			continue
		}
		if next == nil {
			next = &tenantTable{users: map[*users.Account]*tenant{}, databases: old.databases}
			maps.Copy(next.users, old.users)
		}
		if !limited {
			delete(next.users, account)
			continue
		}
		if t == nil {
			t = e.newTenant(account, noDatabase)
		}
		databases, _ := u.Databases()
		e.setTerms(t, u.Limits(), slices.DeleteFunc(databases, func(number int) bool { return number >= e.config.Databases }))
		next.users[account] = t
	}
	if next != nil {
		e.publishTenants(next)
	}
}

// current returns the table, which is empty if there is no tenant.
func (ts *tenants) current() *tenantTable {
	if table := ts.table.Load(); table != nil {
		return table
	}
	return &noTenants
}

var noTenants tenantTable

func (e *Engine) newTenant(account *users.Account, database int) *tenant {
	t := &tenant{account: account, database: database}
	t.buffers.holders = map[*Session]int64{}
	t.rate.stripes = make([]rateStripe, LoopCount(e.config))
	return t
}

// setTerms gives a tenant other limits. The lock of the tenants is held.
func (e *Engine) setTerms(t *tenant, limits config.TenantLimits, databases []int) {
	who := "database " + strconv.Itoa(t.database)
	if t.account != nil {
		who = "user " + t.account.Name()
	}
	terms := &tenantTerms{
		TenantLimits: limits, who: who, databases: databases,
		errRate:        resp.Error(fmt.Sprintf("RATELIMIT %s is limited to %d commands per second", who, limits.CommandsPerSecond)),
		errConnections: resp.Error(fmt.Sprintf("ERR max number of clients reached for %s", who)),
		errBuffers:     resp.Error("OOM the connections of " + who + " hold more memory than its 'maxmemory' allows."),
	}
	switch old := t.terms.Load(); {
	case limits.MemoryBytes == 0:
	case !e.hasQuotaSupport():
		if old == nil || old.MemoryBytes == 0 {
			e.Log.Warn("this node has a storage_backend, so a tenant's maxmemory= does not limit the keys of the shards that it leads", "tenant", who)
		}
	case old != nil && old.MemoryBytes == limits.MemoryBytes && slices.Equal(old.databases, databases):
		terms.quota = old.quota
	default:
		terms.quota = &shard.Quota{
			Databases: databases, Bytes: limits.MemoryBytes, Counts: &t.memory,
			Refusal:  resp.Error("OOM command not allowed when used memory > 'maxmemory' of " + who + "."),
			Oversize: resp.Error("OOM this command alone needs more memory than 'maxmemory' of " + who + "."),
		}
	}
	t.terms.Store(terms)
	if limits.MemoryBytes > 0 {
		t.buffers.allowance.Store(limits.MemoryBytes + bufferSlackBytes)
	} else {
		t.buffers.allowance.Store(0)
	}
	t.rate.setRate(limits.CommandsPerSecond)
}

// publishTenants puts a table into force. The lock of the tenants is held.
func (e *Engine) publishTenants(table *tenantTable) {
	var quotas []*shard.Quota
	for t := range table.all {
		if q := t.terms.Load().quota; q != nil {
			quotas = append(quotas, q)
		}
	}
	e.Shards.SetQuotas(quotas)
	if len(table.users)+len(table.databases) == 0 {
		for t := range e.tenants.current().all { // without a table, no session looks for another payer
			t.buffers.allowance.Store(0)
		}
		table = nil
	}
	e.tenants.table.Store(table)
}

// all yields the tenants in any order.
func (table *tenantTable) all(yield func(*tenant) bool) {
	for _, t := range table.databases {
		if !yield(t) {
			return
		}
	}
	for _, t := range table.users {
		if !yield(t) {
			return
		}
	}
}

// checkUser refuses a user whose rules cannot act on this server. by is the client who changes the user, nil at the start.
// account is nil for a new user.
func (e *Engine) checkUser(account *users.Account, u *users.User, by *Session) error {
	if err := e.checkQuotaSupport(e.tenants.current().users[account], u.Limits().MemoryBytes, by != nil); err != nil {
		return fmt.Errorf("user %s: %w", u.Name(), err)
	}
	return nil
}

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
