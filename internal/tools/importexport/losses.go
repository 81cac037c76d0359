package importexport

import (
	"math"

	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// A capacity says which parts of values a format or a server keeps.
type capacity struct {
	annexes    bool // the idempotent IDs and released entries of streams
	memberTTLs bool
	// restoredBytesMax is the size above which a value is built by commands, which cannot name a deleted entry of a stream.
	restoredBytesMax int
	// lacksModule, if set, reports whether the values of a module are refused.
	lacksModule func(name string) bool
}

// formats has the capacity of each format of an export. An RDB file for Valkey has the TTLs of members too, but not for Valkey.
var formats = map[string]capacity{
	"rdb":    {memberTTLs: true, restoredBytesMax: math.MaxInt},
	"valkey": {restoredBytesMax: math.MaxInt},
	"resp":   {memberTTLs: true},
	"jsonl":  {memberTTLs: true, restoredBytesMax: math.MaxInt},
}

func capacityOf(s *migrate.Survey) capacity {
	return capacity{annexes: s.KeepsStreamAnnexes(), memberTTLs: s.IsHyperKV(), restoredBytesMax: migrate.RestoreBytesMax, lacksModule: s.LacksModule}
}

// countLosses wraps a target of some capacity, and counts the keys that do not arrive, or not whole.
func (r reporter) countLosses(t migrate.Target, c capacity) migrate.Target {
	return &lossyTarget{Target: t, capacity: c, losses: r.losses}
}

type lossyTarget struct {
	migrate.Target
	capacity
	losses *rdb.Inventory
}

// Key implements migrate.Target.
func (t *lossyTarget) Key(k *rdb.Key, raw []byte) error {
	value := rdb.RawPayload(k.Type, raw)
	if m := value.Module(); m != nil && t.lacksModule != nil && t.lacksModule(m.Module) {
		t.losses.AddKey(k, m.Values+", without the "+m.Module+" module")
		return nil
	}
	if !t.annexes && value.HasAnnex() {
		t.losses.AddKey(k, rdb.AnnexesLeftOut)
	}
	if !t.memberTTLs && value.HasMemberTTLs() {
		t.losses.AddKey(k, "the TTLs of set members, which would never expire")
	}
	if len(raw) > t.restoredBytesMax && value.NamesDeletedEntries() {
		t.losses.AddKey(k, "the pending entries and idempotent IDs of deleted stream entries")
	}
	return t.Target.Key(k, raw)
}
