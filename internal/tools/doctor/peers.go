package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"hyperkv/internal/client"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// silentSecondsMax is for how long a replica may not have said how far it is, which it does each second.
const silentSecondsMax = 10

// checkPeers looks at the cluster, the primary, the replicas and the other sites, as the server sees them.
func checkPeers(ctx context.Context, e *exam, f *findings) {
	if e.server == nil {
		checkTargets(ctx, e, f)
		return
	}
	seen := slices.Concat(checkCluster(e, f), checkReplication(e.server, f), checkSites(ctx, e, f))
	for _, p := range e.others {
		switch {
		case p.err == nil:
		case p.isNode && p.err != errWithoutTLS && p.err != errTheirLoopback:
			f.add(Warning, "The cluster reaches %s, but the doctor cannot query it at %s, where clients are sent.", p.name, p.address).because(p.err).
				advise("Check that clients reach that address (host, cluster_announce_ip), and that the node has the same users and certificates.")
		default:
			f.add(Skipped, "Could not query %s. Run the doctor against it directly.", p.name).because(p.err)
		}
	}
	if len(seen) == 0 && len(f.all) == 0 {
		f.add(Skipped, "The server has no peers.")
	} else if !slices.ContainsFunc(f.all, func(found *Finding) bool { return found.Level > OK }) {
		f.add(OK, "Connected to %s.", strings.Join(seen, ", "))
	}
}

// checkTargets tries the ports of the peers that the configuration names, and sends nothing.
func checkTargets(ctx context.Context, e *exam, f *findings) {
	if e.settings == nil {
		skipWithoutSettings(e, f)
		return
	}
	targets := slices.DeleteFunc(e.lookUpTargets(ctx), func(t *target) bool { return t.err != nil }) // checkDNS has those
	var all sync.WaitGroup
	for _, t := range targets {
		all.Go(func() { t.err = e.knock(ctx, t.resolved) })
	}
	all.Wait()
	for _, t := range targets {
		level := Warning
		if t.setting == "cluster_join" {
			level = Note // which names this node too, and no node listens before the bootstrap
		}
		if t.err != nil {
			f.add(level, "Nothing accepts connections at %s, listed in %s.", t.address, t.setting).because(t.err).
				advise("If a server runs there, check its host and port settings, and any firewalls.")
		}
	}
	if len(targets) == 0 {
		f.add(Skipped, "The configuration names no peer whose address resolves.")
	}
	f.otherwise("Connections are accepted by %s from the configuration.", count(len(targets), "peer"))
}

// knock says why none of some addresses takes a connection.
func (e *exam) knock(ctx context.Context, addresses []string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	for _, address := range addresses {
		var c net.Conn
		if c, err = new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			return c.Close()
		}
	}
	return err
}

// checkCluster returns what it has looked at, as the two after it do.
func checkCluster(e *exam, f *findings) (seen []string) {
	if _, waiting := errors.AsType[waitingError](e.clusterErr); waiting {
		f.add(Problem, "The node has not joined a cluster yet.").because(e.clusterErr).
			advise("Start all nodes that cluster_join names, with the same cluster_name and cluster_password, and let them reach each other's cluster_port.")
	} else if e.clusterErr != nil {
		f.add(Note, "The node does not report its cluster's status.").because(e.clusterErr).advise(permissionsAdvice)
	}
	s := e.cluster
	if s == nil {
		return nil
	}
	t := s.Topology
	lost := s.LostMajority()
	if lost != nil {
		f.add(Problem, "A majority of some Raft groups is out of reach, so their commands fail with CLUSTERDOWN.").
			advise("Start the nodes that are down. If they are permanently lost, \"%s\" shows how to go on without them, and what that may lose.",
				e.clusterCommand("recover", "--lost", strings.Join(lost, ",")))
	} else if !s.Serves() {
		f.add(Problem, "Some slots have no leader, so their commands fail with CLUSTERDOWN.").
			advise("Restore a majority of the nodes of each Raft group. \"%s\" shows the groups, and docs/cluster-runbook.md how to repair them.", e.clusterCommand("status"))
	}
	if len(s.Rivals) > 0 {
		f.add(Problem, "There are two clusters of one name: %s.", s.RivalsLine()).advise("%s", sentence(topology.RivalsRemedy))
	}
	for _, line := range s.BrokenLinks() {
		f.add(Warning, "A link is broken: %s.", line).advise("Check the firewalls and routes in that direction. Meanwhile leaderships go to the nodes with the fewest broken links.")
	}
	checkCrossSlot(e, f)
	checkPlacement(s, f)
	checkStreams(s, f)
	if e.settings != nil && e.settings.Text("cluster_securing") != "no" {
		f.add(Warning, "cluster_securing is set, so other nodes can do without the password or TLS.").advise("Once all nodes have them, restart each without cluster_securing.")
	}
	for _, n := range t.Nodes {
		report := s.Reports[n.ID]
		if report.Mismatched {
			f.add(Problem, "This node and %s refuse each other, though both run.", nodeName(n.ID)).because(errors.New(report.Trouble)).advise("%s", sentence(topology.MismatchRemedy))
			continue
		}
		if !report.Reachable && s.BlamesLink(s.Self.ID, n.ID) {
			continue // its links are named above
		}
		if !report.Reachable {
			found := f.add(Warning, "The cluster cannot reach %s at %s.", nodeName(n.ID), n.ClusterAddress()).advise("Start it, or check the network.")
			if report.Trouble != "" {
				found.because(errors.New(report.Trouble))
			}
			if lost == nil { // a removal needs a majority
				found.advise("Start it, or check the network. If the node is permanently lost, add another node, and run \"%s\".", e.clusterCommand("remove", exactName(t, n.ID)))
			}
			continue
		}
		unready := map[string]int{}
		for _, r := range report.Replicas {
			unready[r.Unready]++
		}
		if failed := unready["failed"]; failed > 0 {
			f.add(Problem, "On %s, %s stopped.", nodeName(n.ID), count(failed, "replica")).
				advise("See that node's server log. If its files are corrupt, empty its data_dir and restart it: the cluster rebuilds its replicas.")
		}
		if barred := unready["barred"]; barred > 0 {
			f.add(Warning, "On %s, %s may have lost writes in a power failure, and cannot vote.", nodeName(n.ID), count(barred, "replica")).
				advise("Start all nodes of the affected Raft groups. If a node is permanently lost, run CLUSTER ADMIT on the others, which discards the writes that only the lost node had.")
		}
	}
	if _, agreed := t.WantedSite(); !agreed {
		f.add(Warning, "The nodes have different values of site_id, so the cluster keeps its previous site_id.").advise("Do a rolling restart with the same site_id on all nodes.")
	}
	if shortage := t.Shortage(); shortage != "" {
		f.add(Warning, "The cluster has too few nodes: %s.", shortage).advise("%s", sentence(t.ShortageRemedy()))
	}
	if t.Rules.Replicas < 3 {
		f.add(Note, "replication_factor is %d: a Raft group is unavailable when any of its nodes is down.", t.Rules.Replicas).advise("To tolerate a node failure, run \"hyperkv cluster set replication-factor 3\", with at least three nodes.")
	}
	highest := t.Level
	for i := range t.Nodes {
		highest = max(highest, s.NodeLevel(&t.Nodes[i]))
	}
	if older, mixed := errors.AsType[*topology.LevelError](s.CheckLevel(highest)); mixed {
		f.add(Note, "The nodes run different versions, so the cluster refuses the features of level %d.", highest).
			advise("Upgrade %s, or roll back the other nodes.", strings.Join(older.Nodes, ", "))
	}
	return []string{"a cluster of " + count(len(t.Nodes), "node") + " at feature level " + strconv.Itoa(t.Level)}
}

// checkPlacement reports what waits for room, and what a failure would cost.
func checkPlacement(s *topology.Status, f *findings) {
	if waits := s.Waits(); waits != nil {
		var all []string
		for _, w := range waits {
			all = append(all, w.What)
		}
		f.add(Warning, "No node has room for more data: %s.", strings.Join(all, "; ")).because(errors.New(waits[0].Why)).advise("%s", sentence(waits.Remedy()))
	}
	for _, risk := range s.Risks() {
		f.add(Warning, "%s", sentence(risk.What)).advise("%s", sentence(risk.Remedy))
	}
}

// followerLagMillisMax is far more than the second between two marks.
const followerLagMillisMax = 30_000

// checkStreams reports the servers that follow the cluster, and those that it follows.
func checkStreams(s *topology.Status, f *findings) {
	if lines, lagMillis := s.FollowerLines(); lagMillis > followerLagMillisMax {
		f.add(Warning, "A follower of the cluster lags or is gone, and so are its backups: %s.", strings.Join(lines, "; ")).
			advise("See the follower's server log. It needs a full synchronization once the Raft logs do not reach back far enough.")
	} else if lines != nil {
		f.add(Note, "The cluster is followed: %s.", strings.Join(lines, "; ")).advise("Before you cut over to a follower, stop the writers and run \"hyperkv cluster stream wait\".")
	}
	for _, line := range s.ImportLines() {
		f.add(Note, "An import is running: %s.", line).advise("End it after the cutover.")
	}
}

// checkCrossSlot looks for clients that take the cluster for a single Redis, and use several slots at once.
func checkCrossSlot(e *exam, f *findings) {
	var refused int64
	for _, node := range e.nodes {
		refused += node.info.number("cluster_cross_slot_errors")
	}
	if refused > 0 {
		f.add(Warning, "Clients that never asked for the cluster's slots have had %s. Some programs do not report them, and lose jobs or cache hits.", count(refused, "CROSSSLOT error")).
			advise("Programs that were written for a single Redis need a cluster that was bootstrapped with cluster_allow_cross_slot, or a common {tag} in their keys.")
	}
}

func checkReplication(s *server, f *findings) (seen []string) {
	if s.followsPrimary() {
		seen = append(seen, "the primary "+primaryOf(s))
		if s.info.is("master_sync_in_progress") {
			f.add(Note, "The replica is in a full resynchronization with %s.", primaryOf(s)).
				advise("Wait for it to finish. If full resynchronizations repeat, raise repl_backlog_size and the replicas' client_output_buffer_limit on the primary.")
		} else if s.info["master_link_status"] != "up" {
			found := f.add(Problem, "The replica has no link to its primary %s, so its data is becoming stale.", primaryOf(s)).
				advise("Check that the primary is running and reachable, and check masteruser, masterauth and tls_replication. The replica's server log has the cause.")
			if cause := s.info["master_link_down_cause"]; cause != "" {
				found.because(errors.New(cause))
			}
		}
	}
	if s.info.is("replica_diverged") {
		f.add(Problem, "The replica has diverged: it could not apply %s of its primary %s.", count(s.info.number("replica_failed_writes"), "write"), primaryOf(s)).
			because(errors.New(s.info["replica_diverged_cause"])).
			advise("Do not move clients here. Stop such writes on the primary. Then send this replica REPLICAOF NO ONE and REPLICAOF %s %s, for a full resynchronization.",
				s.info["master_host"], s.info["master_port"])
	} else if n := s.info.number("unexpected_error_replies"); n > 0 && s.followsPrimary() {
		f.add(Note, "The server has skipped %s from a primary since startup.", count(n, "command")).advise("Check in the server log that a full resynchronization has followed.")
	} else if n > 0 {
		f.add(Warning, "The server has skipped %s from a primary, so their data differs.", count(n, "command")).advise("Before moving clients here, check in the server log which commands were skipped, and why.")
	}
	replicas := replicasOf(s)
	for _, r := range replicas {
		if r.is("diverged") {
			f.add(Problem, "The replica %s has diverged: it could not apply some writes.", r["address"]).advise("Do not fail over to it. INFO replication on that replica shows the cause.")
		}
		if r["state"] == "online" && r.number("lag") > silentSecondsMax {
			f.add(Warning, "The replica %s has been silent for %d s.", r["address"], r.number("lag")).
				advise("Check the replica and the network. The replica is disconnected after repl_timeout.")
		}
	}
	if _, counted := s.info["min_slaves_good_slaves"]; counted && s.settings != nil && s.info["role"] == "master" {
		needed, _ := strconv.ParseInt(s.settings.Text("min-replicas-to-write"), 10, 64)
		if good := s.info.number("min_slaves_good_slaves"); good < needed {
			f.add(Problem, "min_replicas_to_write is %d, and the server has %s connected and current: writes are refused.", needed, count(good, "replica")).
				advise("Bring the replicas back, or lower the setting.")
		}
	}
	if len(replicas) > 0 {
		seen = append(seen, count(len(replicas), "replica"))
	}
	return seen
}

// exactName is what commands call a node: its name, or its ID if another node has that name too.
func exactName(t *topology.Topology, id string) string {
	if slices.ContainsFunc(t.Nodes, func(n topology.Node) bool { return n.ID != id && topology.Name(n.ID) == topology.Name(id) }) {
		return id
	}
	return topology.Name(id)
}

// siteAdvice is for the states in which a site is not connected.
var siteAdvice = map[string]string{
	"no-room":     "Delete keys, or give this site more memory or disk space. The changes of site SITE follow by themselves.",
	"full":        "Delete keys, or give site SITE more memory or disk space. The changes of this site follow by themselves.",
	"connecting":  "Check that the site is running, that its address in site_peers is right, and that site_password and site_tls match.",
	"paused":      "Run CRDT.RESUME SITE to resume replication.",
	"unknown":     "Add the site to site_peers here, or remove it at the other sites.",
	"left-behind": "Reconnect the site, which then resynchronizes whole partitions, or remove it from site_peers everywhere.",
}

// checkSites asks each node, since each has its own links.
func checkSites(ctx context.Context, e *exam, f *findings) (seen []string) {
	if !e.server.info.is("crdt_enabled") {
		return nil
	}
	for _, s := range e.nodes {
		of := ""
		if s.node != "" {
			of = " with node " + s.node
		}
		sites := s.info.numbered("crdt_peer")
		var troubles map[int]string
		for _, site := range slices.Sorted(maps.Keys(sites)) {
			state := sites[site]["state"]
			advice, apart := siteAdvice[state]
			if !apart {
				continue
			}
			if troubles == nil {
				troubles = e.askTroubles(ctx, s)
			}
			found := f.add(Warning, "Site %d is not connected%s (%s). Its writes arrive only if another site relays them.", site, of, state).
				advise("%s", strings.Replace(advice, "SITE", strconv.Itoa(site), 1))
			switch state {
			case "full":
				found.Level, found.Text = Problem, fmt.Sprintf("Writes of this site wait%s, because site %d has no room for them.", of, site)
			case "no-room":
				found.Level, found.Text = Problem, fmt.Sprintf("Writes of site %d wait%s, because this site has no room for them.", site, of)
			}
			if strings.Contains(troubles[site], "duplicate site_id") {
				found.Level = Problem
				found.advise("Two servers have this site_id. Stop this one, or give it a unique site_id and add it to site_peers everywhere.")
			}
			if trouble := troubles[site]; trouble != "" {
				found.because(errors.New(trouble))
			}
		}
		if differed, refused := s.info.number("crdt_divergences_total"), s.info.number("crdt_refusals_total"); differed+refused > 0 {
			f.add(Warning, "Other sites have diverged%s in %s, and %s could not be applied here.", of, count(differed, "partition"), count(refused, "change")).
				advise("Check the keys that the server log names. CRDT.DIGEST shows whether the sites agree again.")
		}
	}
	return []string{count(len(e.server.info.numbered("crdt_peer")), "other site")}
}

// askTroubles learns why sites are not connected, if the server tells.
func (e *exam) askTroubles(ctx context.Context, s *server) map[int]string {
	troubles := map[int]string{}
	_ = e.talk(ctx, s, func(c *client.Conn) error { // the finding stands without
		status, err := c.Do("CRDT.STATUS")
		for _, p := range member(status, "peers").Elems {
			troubles[int(member(p, "site").Int)] = member(p, "trouble").Text()
		}
		return err
	})
	return troubles
}

// member is the value of a name in a map, if it has one.
func member(v resp.Value, name string) (value resp.Value) {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Text() == name {
			return v.Elems[i+1]
		}
	}
	return value
}
