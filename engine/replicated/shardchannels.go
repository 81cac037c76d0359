package replicated

import (
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
)

const (
	// While the node has subscribers of shard channels, it looks for which slots it is listed: after a change of the
	// cluster, but no more often than listingGap, and every listingEvery.
	listingGap   = 10 * time.Millisecond
	listingEvery = time.Second
)

// watchListing has the subscriptions to shard channels reviewed when leaders have changed.
func (d *Dataset) watchListing() {
	type listing struct{ listed, undecided, terms uint64 } // terms show a leadership that has come and gone in between
	var last listing
	for node.Tick(d.ctx, listingEvery, d.changed) {
		if d.engine.ChannelCount(engine.ShardChannel) == 0 {
			continue
		}
		var now listing
		s := d.Status()
		now.listed, now.undecided = s.Listed()
		for _, r := range s.Reports[s.Self.ID].Replicas {
			now.terms += r.Term
		}
		if now != last {
			last = now
			d.engine.ReviewShardChannels()
		}
		node.Pause(d.ctx, listingGap, nil)
	}
}
