package engine

import (
	"cmp"
	"fmt"
	"time"

	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/accounts"
	"hyperkv/internal/quantity"
)

// Balances is the anonymous memory of the process, by account.
func (e *Engine) Balances() accounts.Balances {
	b := e.Shards.Balances()
	b[accounts.Clients] = e.exactClientBytes() + e.clients.count.Load()*SessionBytes
	b[accounts.Scripts] = e.SourceBytes.Load()
	b[accounts.Tracking] = e.tracking.keyBytes.Load()
	b[accounts.Replicas] = e.replicaBytes()
	if catalog := indexes.Of(e.Shards); catalog != nil {
		b[accounts.Queries] = catalog.Totals().QueryBytes
	}
	all, _ := accounts.AnonymousBytes() // where the system does not tell, buffers stay unknown
	b[accounts.Buffers] = max(all-b.Sum(), 0)
	return b
}

// replicaBytes is what waits for replicas beyond the backlog.
func (e *Engine) replicaBytes() int64 {
	r := e.ReplicationState()
	return max(cmp.Or(r.LongestBufferBytes, r.BufferBytes)-r.BacklogLength, 0)
}

func (m metricsWriter) balances(e *Engine) {
	const name = "hyperkv_memory_account_bytes"
	m.family(name, "gauge", "Memory of the process, by account.")
	for account, bytes := range e.Balances() {
		m.value(name, fmt.Sprintf("account=%q", accounts.Table[account].Name), float64(bytes))
	}
}

// fullLogEvery is how often the server log names what fills the memory, while commands are refused.
const fullLogEvery = time.Minute

// A fullLog warns that commands have found the memory full. Owned by the engine's upkeep.
type fullLog struct {
	// due is set one tick before the warning, so that the shards have published their balances.
	due    bool
	logged time.Time
}

func (f *fullLog) tick(e *Engine, now time.Time) {
	if f.due {
		f.logged = now
		e.Log.Warn("max_memory is reached: commands that need memory answer OOM", "max_memory", quantity.Bytes(e.MaxMemory()),
			"counted", quantity.Bytes(e.memory()), "accounts", e.Balances().String())
	}
	f.due = e.eviction.foundFull.Swap(false) && now.Sub(f.logged) >= fullLogEvery
}
