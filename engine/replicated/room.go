package replicated

import (
	"errors"

	"hyperkv/cluster/node"
)

// An engine gets its shards when it starts, and a new node may start before it has met its cluster. Such a node takes
// defaultShards. If the cluster then turns out to have more, the node notes the number in its identityFile and stops,
// and its process starts the server again. The node has no data and serves no keys until then.

// defaultShards is how many shards a new cluster has unless cluster_shards says otherwise. The number does not grow with the
// cores: with more groups, each Raft entry carries fewer writes, and an entry costs much more than a write.
const defaultShards = 8

// Restarts reports whether the node has stopped only to be started again.
func (d *Dataset) Restarts() bool { return d.restarts.Load() }

// restartForRoom stops a new node that has failed for want of shards, and reports whether err is that failure.
func (d *Dataset) restartForRoom(err error) bool {
	var lack *node.RoomError
	if !errors.As(err, &lack) || d.topology.Load() != nil || d.files.known != nil {
		return false
	}
	if d.failure.CompareAndSwap(nil, &err) {
		if err := d.files.keepIdentity(lack.Shards); err != nil {
			d.log.Error("the node stops", "reason", lack, "err", err)
		} else {
			d.log.Info("the node starts again, with as many shards as its cluster has", "shards", lack.Shards)
			d.restarts.Store(true)
		}
		d.engine.RequestShutdown()
	}
	return true
}
