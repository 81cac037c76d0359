package engine

// In a cluster min-replicas-to-write is about the followers of the group that is written to. The leader counts them,
// so a node that forwards a write refuses nothing itself.

// lacksReplicas reports whether writes are refused during the tenure for want of followers.
func (t *Tenure) lacksReplicas() bool {
	limits := &t.engine.limits
	min := limits.replicasMin.Load()
	return min > 0 && limits.replicasLag.Load() > 0 && t.GoodFollowers != nil && int64(t.GoodFollowers()) < min
}

// fewestGoodFollowers is GoodReplicas in a cluster: the count of the worst group that the node leads. A node that
// leads none goes by what the other nodes have reported.
func (e *Engine) fewestGoodFollowers() int64 {
	fewest := -1
	for group := range e.Shards.Shards {
		if t := e.Tenure(group); t != nil && t.GoodFollowers != nil {
			if good := t.GoodFollowers(); fewest < 0 || good < fewest {
				fewest = good
			}
		}
	}
	if fewest < 0 {
		fewest = max(e.cluster.Status().ReadyCopies()-1, 0)
	}
	return int64(fewest)
}
