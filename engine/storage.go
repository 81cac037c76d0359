package engine

import (
	"fmt"
	"io"
	"strings"

	"hyperkv/resp"
	"hyperkv/shard"
)

// Storage is a backend as the engine knows it. Safe for concurrent use.
type Storage interface {
	shard.Backend
	Status() StorageStatus
	// DemoteAll takes a checkpoint, and leaves on disk all that can be.
	DemoteAll() error
}

// StorageStatus is how a backend is.
type StorageStatus struct {
	Name  string
	Facts []Fact
}

// BackendFails is the reply to writes while a backend cannot be written.
func BackendFails(err error) resp.Error {
	return resp.Error("MISCONF The storage backend cannot be written: " + err.Error())
}

// SetStorageOutage refuses writes from this moment on, until it is called with nil. A write that was let in after its
// prefetch has failed could miss a value halfway through its changes, which ends the process.
func (e *Engine) SetStorageOutage(cause error) {
	var refusal *resp.Error
	if cause != nil {
		refusal = new(BackendFails(cause))
	}
	e.storageOutage.Store(refusal)
}

// writeRefusal is why a write is refused, nil as a rule. grows says that it may need more room.
func (e *Engine) writeRefusal(grows bool) *resp.Error {
	if refusal := e.storageOutage.Load(); refusal != nil {
		return refusal
	}
	if refusal := e.siteRefusal.Load(); refusal != nil {
		return refusal
	}
	if refusal := e.writesRefused.Load(); refusal != nil || !grows {
		return refusal
	}
	return e.growthRefused.Load()
}

// SetStorage gives an engine without keys a backend.
func (e *Engine) SetStorage(s Storage) {
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) { c.SetBackend(s) })
	e.setLimit(e.Params.String)
}

// IsDiskCache reports whether the engine has a backend from which keys are evicted, if the eviction policy names any.
func (e *Engine) IsDiskCache() bool {
	return e.hasBackend() && e.Params.String("storage_when_full") == "evict"
}

// IsCache reports whether the settings have keys evicted. With a backend a policy alone does not: it only chooses what is demoted.
func (e *Engine) IsCache() bool { return e.eviction.isCache.Load() }

// Storage is nil if all values are in memory.
func (e *Engine) Storage() Storage {
	s, _ := e.Shards.Backend().(Storage)
	return s
}

func (e *Engine) writeStorageMetrics(w io.Writer) {
	if s := e.Storage(); s != nil {
		for _, f := range s.Status().Facts {
			fmt.Fprintln(w, IntroduceMetric(w, "storage_"+f.Name, f.Help), f.Value)
		}
	}
}

// grownKeyOf finds Command.grownKey in the specifications of a command's keys.
func grownKeyOf(c *Command) int {
	if !c.Is(DenyOOM) || c.Is(Shallow) || c.Run == nil {
		return 0
	}
	for _, k := range c.Keys {
		adds := strings.HasPrefix(k.Access, "RW") && (strings.Contains(k.Access, "insert") || strings.Contains(k.Access, "update"))
		if adds && k.Keyword == "" && !k.Counted && !k.Unknown && k.First < max(c.Arity, -c.Arity) {
			return k.First
		}
	}
	return 0
}
