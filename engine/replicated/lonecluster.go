package replicated

import (
	"errors"
	"fmt"

	"hyperkv/cluster/node"
	"hyperkv/internal/config"
	"hyperkv/internal/shell"
	"hyperkv/internal/topology"
	"hyperkv/persist/disk"
)

// A node that once started without cluster_join has bootstrapped a cluster of its own. If cluster_join now names another
// cluster, the node joins that one, provided that it has no keys to lose.

// replayBytesMax bounds the search for keys. A group whose replay takes more counts as one that has keys.
const replayBytesMax = 64 << 20

// leaveLoneCluster makes such a node a new one, before its start.
func (d *Dataset) leaveLoneCluster(card topology.Card) error {
	seed := d.node.FindRivalSeed()
	if seed == "" {
		return nil
	}
	t := d.files.known
	if has, err := d.hasKeys(t); err != nil {
		return fmt.Errorf("cluster_join names another cluster, at %s, and this node's own keys cannot be read: %w", seed, err)
	} else if has {
		return config.Invalid(fmt.Errorf("cluster_join names another cluster, at %s, but this node has bootstrapped a cluster of its own, which has keys. "+
			"To keep this cluster, take that address out of cluster_join. To join the other one, start with an empty data_dir, "+
			"and bring the keys along with \"hyperkv import %s\"", seed, shell.QuoteAbs(d.o.Config.DataDir)))
	}
	d.log.Warn("cluster_join names another cluster: the node gives up its own cluster, which has no keys, and joins. "+
		"It takes the settings, users and functions of that cluster", "address", seed)
	for number := range t.Groups { // first: a node without a topology must not find old entries
		if err := d.files.store.Log(uint16(t.LogOf(number))).Erase(); err != nil {
			return err
		}
	}
	if err := errors.Join(d.files.sync(), d.files.disk.Remove(d.files.path(topologyFile)), disk.OS{}.SyncDir(d.files.dir)); err != nil {
		return err
	}
	d.files.known = nil
	d.node.Close()
	d.node = node.New(d.nodeOptions(card))
	return nil
}

// hasKeys replays the node's logs, one at a time.
func (d *Dataset) hasKeys(t *topology.Topology) (bool, error) {
	if d.files.brings || t.Heir != "" {
		return true, nil
	}
	trial, err := newTrial(t.Rules, d.o.Families)
	if err != nil {
		return false, err
	}
	defer trial.engine.Close()
	for number := range t.Meta() {
		_, err := trial.replay(d.ctx, d.files.store.Log(uint16(t.LogOf(number))), replayBytesMax)
		if errors.Is(err, errCopyTooLarge) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		keys, only := 0, trial.engine.Shards.Shards[0]
		only.Do(func() {
			for database, db := range only.AllDatabases {
				if database < t.Rules.Databases {
					keys += db.Len()
				}
			}
		})
		if keys > 0 {
			return true, nil
		}
	}
	return false, nil
}
