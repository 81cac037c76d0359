package shard

import (
	"sync/atomic"

	"hyperkv/internal/accounts"
)

// balances is a shard's memory by account. Owned by the turn, but for public.
type balances struct {
	// keyBytes and indexBytes are sums over the databases.
	keyBytes, indexBytes int64
	public               [accounts.Count]atomic.Int64
}

// publishBalances is part of the keeper's regular review, so that no write pays for it. The shard has been measured.
func (s *Shard) publishBalances() {
	b := accounts.Balances{
		accounts.Keys:      s.balances.keyBytes,
		accounts.Indexes:   s.balances.indexBytes,
		accounts.Metadata:  s.ledger.size.bytes,
		accounts.Snapshots: s.withheldBytes(),
	}
	if s.footprint.sweeping > 0 {
		for number := range s.existing.all {
			b[accounts.LazyFree] += s.databases[number].UnsweptBytes()
		}
	}
	b[accounts.Values] = max(s.footprint.bytes-b.Sum(), 0)
	if s.cut != nil {
		b[accounts.Snapshots] += s.cut.flushed
	}
	b[accounts.FreeSlots] = s.footprint.free
	_, b[accounts.History] = s.eviction.chooser.Bytes(0, 0)
	for account, bytes := range b {
		storeChanged(&s.balances.public[account], bytes)
	}
}

// Balances is the memory of all shards by account, as of their last reviews. Safe for concurrent use.
func (set *Set) Balances() (sum accounts.Balances) {
	for _, s := range set.Shards {
		for account := range sum {
			sum[account] += s.balances.public[account].Load()
		}
	}
	return sum
}
