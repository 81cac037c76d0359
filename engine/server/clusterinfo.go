package server

import (
	"cmp"
	"encoding/json"
	"fmt"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// CLUSTER INFO
func clusterInfo(c *engine.Context) error {
	v, r := newView(c.Session), newReport(c.Engine)
	var assigned, served int64
	primaries := map[string]bool{}
	for run, group := range v.runs {
		if assigned += int64(run.Len()); v.Leaders[group] != "" {
			served += int64(run.Len())
		}
		primaries[v.shown[group][0].ID] = true
	}
	r.clusterState(v.Status)
	r.int("cluster_slots_assigned", assigned)
	r.int("cluster_slots_ok", served)
	r.int("cluster_slots_pfail", 0)
	r.int("cluster_slots_fail", assigned-served)
	r.int("cluster_known_nodes", int64(len(v.nodes)))
	r.int("cluster_size", int64(len(primaries)))
	r.int("cluster_current_epoch", int64(v.epoch()))
	r.int("cluster_my_epoch", int64(v.epoch()))
	r.zeros("cluster_stats_messages_sent", "cluster_stats_messages_received", "total_cluster_links_buffer_limit_exceeded")
	r.bool("cluster_settled", v.Settled())
	r.copies(v.Status)
	return c.Reply.Verbatim("txt", r.String())
}

func (r *report) clusterState(s *topology.Status) {
	if s.Serves() || !r.e.NeedsFullCoverage() && s.ServesSome() {
		r.text("cluster_state", "ok")
	} else {
		r.text("cluster_state", "fail")
	}
}

func (r *report) copies(s *topology.Status) {
	r.int("cluster_copies", int64(s.ReadyCopies()))
	r.int("cluster_replication_factor", int64(s.ReplicationFactor(r.e.Config().ReplicationFactor)))
}

// cluster is the section of INFO.
func (r *report) cluster() {
	if r.bool("cluster_enabled", r.e.Cluster() != nil); r.e.Cluster() == nil {
		return
	}
	s := r.e.Cluster().Status()
	r.clusterState(s)
	r.int("cluster_known_nodes", int64(max(len(s.Reports), 1)))
	r.int("cluster_groups", int64(max(len(s.Leaders)-1, 0)))
	r.int("cluster_groups_led", int64(len(s.Led(s.Self.ID))))
	r.int("cluster_proxied_commands", int64(r.e.Totals.HandedOn.Load()))
	r.int("cluster_undecided_disconnections", int64(r.e.Totals.UndecidedClosed.Load()))
	r.int("cluster_cross_slot_errors", int64(r.e.Totals.CrossSlotErrors.Load()))
	r.copies(s)
	r.bool("cluster_port_bypasses_users", r.e.Accounts.BypassedBy(config.NodePort))
}

// offset is master_repl_offset. For a node that copies no other server it counts the entries that it has applied:
// Lettuce reads from no replica whose offset is 0.
func (r *report) offset(replication *engine.ReplicationState, byRaft bool) (entries int64) {
	if r.e.Cluster() == nil || replication.Replica || byRaft {
		return replication.Position
	}
	s := r.e.Cluster().Status()
	for _, g := range s.Reports[s.Self.ID].Replicas {
		entries += int64(g.Applied)
	}
	return entries
}

// groups is a line of INFO replication for each replica of a node.
func (r *report) groups() {
	if r.e.Cluster() == nil {
		return
	}
	s := r.e.Cluster().Status()
	for _, g := range s.Reports[s.Self.ID].Replicas {
		role := cmp.Or(g.Unready, "follower")
		if g.LeadingMillis != 0 {
			role = "leader"
		}
		r.text("group_"+s.Topology.GroupName(g.Group), fmt.Sprintf("role=%s,leader=%s,term=%d,committed=%d,applied=%d,lag=%d",
			role, topology.Name(s.Leaders[g.Group]), g.Term, g.Committed, g.Applied, s.Lag(s.Self.ID, g.Group)))
	}
}

// CLUSTER STATUS
func clusterStatus(c *engine.Context) error {
	text, _ := json.Marshal(c.Engine.Cluster().Status()) // numbers and texts cannot fail
	return c.Reply.Bulk(text)
}
