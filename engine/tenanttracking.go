package engine

import (
	"slices"

	"hyperkv/engine/internal/users"
	"hyperkv/shard"
)

// trackedKeyRoom is about what a tracked key of a tenant occupies besides its name.
const trackedKeyRoom = 192

// tenantKeys says which keys of a trackingTable count for which tenant: a key counts for the payer of its first reader. Owned by
// the turn.
type tenantKeys struct {
	byKey    map[string]*keysOfTenant
	byTenant map[*tenant]*keysOfTenant
}

type keysOfTenant struct {
	tenant *tenant
	keys   map[string]struct{}
	bytes  int64
}

// chargeKey counts a new key for a tenant. Above the shard's part of the tenant's allowance, other keys of that tenant are invalidated.
func (t *trackingTable) chargeKey(key string, payer *tenant) {
	all := &t.tenants
	if all.byKey == nil {
		*all = tenantKeys{map[string]*keysOfTenant{}, map[*tenant]*keysOfTenant{}}
	}
	own := all.byTenant[payer]
	if own == nil {
		own = &keysOfTenant{tenant: payer, keys: map[string]struct{}{}}
		all.byTenant[payer] = own
	}
	bytes := int64(trackedKeyRoom + len(key))
	all.byKey[key], own.keys[key], own.bytes = own, struct{}{}, own.bytes+bytes
	// As in limitKeyBytes, a lowered limit is reached without one long pause.
	target := max(payer.allowance()/int64(len(t.engine.tracking.tables)), own.bytes-2*bytes)
	for victim := range own.keys {
		if own.bytes <= target {
			return
		}
		if victim != key {
			t.engine.tracking.keys.Add(-1)
			t.drop(victim, t.readers[victim], nil)
		}
	}
}

// remove is called for each key that leaves the table.
func (all *tenantKeys) remove(key string) {
	own := all.byKey[key]
	if own == nil {
		return
	}
	delete(all.byKey, key)
	delete(own.keys, key)
	if own.bytes -= int64(trackedKeyRoom + len(key)); len(own.keys) == 0 {
		delete(all.byTenant, own.tenant)
	}
}

// tellReaders invalidates a key that has changed. The table knows no databases, so a reader that may not use the key's database has
// read another key of that name. Such a reader is not told, and stays.
func (t *trackingTable) tellReaders(c *shard.Change, readers []int64) {
	all, key := &t.engine.tracking, string(c.Key)
	changed, before := invalidation{key: []byte(key), by: c.By, database: users.AnyDatabase}, len(readers)
	readers = slices.DeleteFunc(readers, func(id int64) (leaves bool) {
		s := t.engine.Client(id)
		if s == nil {
			return true
		}
		if account := s.Account(); account != nil && !account.User().MayUseDatabase(c.Database) {
			s.tracking.forgetIfUserChanged()
			return false
		}
		s.tracking.invalidate(changed)
		return true
	})
	if all.items.Add(int64(len(readers) - before)); len(readers) > 0 {
		t.readers[key] = readers
		return
	}
	all.keys.Add(-1)
	t.remove(key)
}
