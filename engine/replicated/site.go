package replicated

import (
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"

	"hyperkv/engine"
	"hyperkv/engine/linking"
	"hyperkv/engine/merging"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// In a cluster that is a site, the leader of a group writes the ledger, and its followers get that with the effects.
// Whether there is one is told by the group's log, in which the leader records what the topology says. So a leader
// whose topology is old changes nothing that the ledger would miss.

// scribes are those of a group's shards.
type scribes struct {
	task scribeTask
	all  []interface{ End() }
}

// A scribeTask is what they are there for. It is zero unless the group is led here, and of a site.
type scribeTask struct {
	lead       *lead
	site       topology.Site
	partitions merging.PartitionSet // that the group serves
}

// wantedTask needs mu.
func (s *state) wantedTask() (task scribeTask, site topology.Site) {
	t, l := s.topology.Load(), s.lead.Load()
	if site = s.siteOfLog; l != nil && t.Site.Since > site.Since {
		site = t.Site
	}
	if l == nil || site.ID == 0 {
		return task, site
	}
	task = scribeTask{lead: l, site: site}
	if t.Epoch < s.fence.Epoch || s.isHeld(t) || inheritsAsSite(t) {
		return task, site
	}
	for _, r := range t.SlotsOf(s.group) {
		for first := r.First; first < r.Last; first += slot.PartitionSlots {
			if s.fence.Sealed == nil || !s.fence.Sealed.Has(first) {
				task.partitions.Add(first / slot.PartitionSlots)
			}
		}
	}
	return task, site
}

// scribesAreOutdated says that renewScribes has something to do. It needs mu.
func (s *state) scribesAreOutdated() bool {
	task, site := s.wantedTask()
	return task != s.scribes.task || site != s.siteOfLog
}

// renewScribes has the ledger written as lead, fence and topology ask for. It needs mu and the turns, and walks all
// keys if the cluster has just become a site.
func (s *state) renewScribes() {
	task, site := s.wantedTask()
	for _, scribe := range s.scribes.all {
		scribe.End()
	}
	s.scribes = scribes{task: task}
	if site != s.siteOfLog {
		line, _ := json.Marshal(site) // numbers cannot fail
		s.lead.Load().Record(originSites, 0, append(line, '\n'))
		s.lead.Load().Flush()
		s.setSite(site)
	}
	if task.lead == nil {
		return
	}
	for _, sh := range s.shards {
		scribe, err := s.beginScribe(sh, task)
		if err != nil { // nothing may change that the ledger would not know of
			s.engine.RefuseWrites(resp.Error("ERR " + err.Error()))
			host{s.Dataset}.Fail(err)
			return
		}
		s.scribes.all = append(s.scribes.all, scribe)
	}
}

func (s *state) beginScribe(sh *shard.Shard, task scribeTask) (interface{ End() }, error) {
	partitions := task.partitions.And(merging.PartitionsOf(sh))
	if s.site == nil { // it knows no other sites, so its notes stay until a node leads that does
		return merging.Open(s.engine, sh, merging.Options{Site: task.site.ID, Has: partitions.Has, Random: rand.Uint64(), Log: s.log})
	}
	return s.site.Begin(sh, partitions, func(ctx context.Context) error { return task.lead.await(ctx, engine.ReadLeader) })
}

// setSite needs mu and the turns.
func (s *state) setSite(site topology.Site) {
	s.siteOfLog = site
	for _, sh := range s.shards {
		sh.DropLedger(true)
	}
}

// adoptSite is setSite for one who follows.
func (s *state) adoptSite(site topology.Site) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.exclusive(func(*shard.Call) { s.setSite(site) })
}

// requireSiteID refuses a node of a site that has only lost its setting. If all nodes had, the cluster would drop its ledger. Once it has,
// the start with a site_id is refused instead.
func (d *Dataset) requireSiteID() error {
	t := d.files.known
	if t == nil {
		return nil
	}
	if t.Site.IsCopy() && d.o.Params.Int("site_id") != 0 {
		return d.o.Config.RefusalOfSiteCopy()
	}
	if self := t.Node(d.node.ID()); t.Site.ID != 0 && self != nil && self.Site != 0 {
		return d.o.Config.RefusalOfFormerSite()
	}
	return nil
}

// tellOfSite logs what is new about it in a topology.
func (d *Dataset) tellOfSite(old, t *topology.Topology) {
	switch own := int(d.o.Params.Int("site_id")); {
	case old != nil && old.Site == t.Site:
	case own != 0 && t.Site.ID == 0:
		d.log.Info("the cluster becomes a site once all its nodes have this site_id", "site", own)
	case own == 0 && t.Site.ID != 0:
		d.log.Warn("the cluster is a site until no node has a site_id: what this node leads is not linked with other sites", "site", t.Site.ID)
	case own != 0:
		d.log.Info("the cluster is a site", "site", own)
	case old != nil:
		d.log.Info("the cluster is no site any more")
	}
}

// clusterID implements linking.Options.ClusterID.
func (d *Dataset) clusterID() string {
	t := d.topology.Load()
	switch {
	case t == nil:
		return ""
	case t.LastRecovery() != nil && t.Node(d.node.ID()) != nil: // an outcast that is told to stop is not the site
		return linking.RecoveredClusterID(t.ID, t.LastRecovery().Epoch)
	}
	return t.ID
}

// siteLevel implements linking.Options.Level.
func (d *Dataset) siteLevel() int {
	t, level := d.topology.Load(), topology.Level
	if t == nil { // the node leads nothing yet, so no link gets as far as the level
		return level
	}
	for status := (topology.Status{Topology: t, LevelHeld: t.LevelHeld()}); level > topology.LevelFloor && status.CheckRaise(level) != nil; {
		level--
	}
	return level
}

// closeSite closes the links to other sites, if the node has any.
func (d *Dataset) closeSite() {
	if d.site != nil {
		d.site.Close()
	}
}

// writeSiteMetrics writes the metrics of the links to other sites, if the node has any.
func (d *Dataset) writeSiteMetrics(w io.Writer) {
	if d.site != nil {
		d.site.WriteMetrics(w)
	}
}
