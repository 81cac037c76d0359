package doctor

import (
	"context"
	"errors"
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
			f.add(Warning, "The cluster has %s in reach, but it cannot be asked at %s, where clients are sent.", p.name, p.address).because(p.err).
				advise("Check that clients reach that address (host, cluster_announce_ip), and that the node has the same users and certificates.")
		default:
			f.add(Skipped, "Could not ask %s. Point the doctor at it.", p.name).because(p.err)
		}
	}
	if len(seen) == 0 && len(f.all) == 0 {
		f.add(Skipped, "The server has none.")
	} else if !slices.ContainsFunc(f.all, func(found *Finding) bool { return found.Level > OK }) {
		f.add(OK, "In touch with %s.", strings.Join(seen, ", "))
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
			level = Note // which names this node too, and all before the founding
		}
		if t.err != nil {
			f.add(level, "Nothing takes connections at %s, which %s names.", t.address, t.setting).because(t.err).
				advise("If a server runs there, check its host and its port, and the firewalls between.")
		}
	}
	if len(targets) == 0 {
		f.add(Skipped, "The configuration names none that has an address.")
	}
	f.otherwise("Connections are taken by %s that the configuration names.", count(len(targets), "peer"))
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
		f.add(Problem, "The node is part of no cluster yet.").because(e.clusterErr).
			advise("Start all nodes that cluster_join names, with the same cluster_name and cluster_password, and let them reach each other's cluster_port.")
	} else if e.clusterErr != nil {
		f.add(Note, "The node does not say how its cluster stands.").because(e.clusterErr).advise(permissionsAdvice)
	}
	s := e.cluster
	if s == nil {
		return nil
	}
	t := s.Topology
	if !s.Serves() {
		f.add(Problem, "Some slots have no leader, so their commands answer CLUSTERDOWN.").
			advise("Bring a majority of each group's nodes back in touch. \"%s\" shows the groups, and docs/cluster.md how to repair them.", e.clusterCommand("status"))
	}
	for _, n := range t.Nodes {
		report := s.Reports[n.ID]
		if !report.Reachable {
			f.add(Warning, "The cluster cannot reach %s at %s.", nodeName(n.ID), n.ClusterAddress()).
				advise("Start it, or check the network. If it is gone for good, add another node, and run \"%s\".", e.clusterCommand("remove", exactName(t, n.ID)))
			continue
		}
		unready := map[string]int{}
		for _, r := range report.Replicas {
			unready[r.Unready]++
		}
		if failed := unready["failed"]; failed > 0 {
			f.add(Problem, "On %s, %s stopped.", nodeName(n.ID), count(failed, "replica")).
				advise("See its log. If its files are damaged, empty its data_dir and start it again: it gets its replicas anew.")
		}
		if barred := unready["barred"]; barred > 0 {
			f.add(Warning, "On %s, %s may have forgotten writes in a loss of power, and cannot vote.", nodeName(n.ID), count(barred, "replica")).
				advise("Start all nodes of their groups. If one will not come back, CLUSTER ADMIT on the others gives up what only that one had.")
		}
	}
	if _, agreed := t.WantedSite(); !agreed {
		f.add(Warning, "The nodes have different values of site_id, so the cluster stays what it was.").advise("Restart them one after the other with the same.")
	}
	if shortage := t.Shortage(); shortage != "" {
		f.add(Warning, "The cluster has too few nodes: %s.", shortage).advise("%s", sentence(t.ShortageRemedy()))
	}
	if t.Rules.Replicas < 3 {
		f.add(Note, "replication_factor is %d: a group stops when one of its nodes does.", t.Rules.Replicas).advise("To outlive a node, found a cluster with 3, and load a backup.")
	}
	return []string{"a cluster of " + count(len(t.Nodes), "node")}
}

func checkReplication(s *server, f *findings) (seen []string) {
	if s.info["role"] == "slave" {
		seen = append(seen, "the primary "+primaryOf(s))
		if s.info.is("master_sync_in_progress") {
			f.add(Note, "The replica is getting a snapshot from %s.", primaryOf(s)).
				advise("Wait for it. If that happens again and again, raise repl_backlog_size and the replicas' client_output_buffer_limit on the primary.")
		} else if s.info["master_link_status"] != "up" {
			f.add(Problem, "The replica has no link to its primary %s, so its data gets old.", primaryOf(s)).
				advise("Check that the primary runs and is reached, and masteruser, masterauth and tls_replication. The replica's log has the cause.")
		}
	}
	if s.info.is("replica_diverged") {
		f.add(Problem, "The replica has diverged: it could not apply %s of its primary %s.", count(s.info.number("replica_failed_writes"), "write"), primaryOf(s)).
			because(errors.New(s.info["replica_diverged_cause"])).
			advise("Do not move clients here. Stop such writes on the primary. Then send this replica REPLICAOF NO ONE and REPLICAOF %s %s, for a full resynchronization.",
				s.info["master_host"], s.info["master_port"])
	} else if n := s.info.number("unexpected_error_replies"); n > 0 && s.info["role"] == "slave" {
		f.add(Note, "It has left out %s of a primary since its start.", count(n, "command")).advise("Check in its log that a full resynchronization has followed.")
	} else if n > 0 {
		f.add(Warning, "It has left out %s of a primary, so their data differs.", count(n, "command")).advise("See in its log which, and why, before clients move here.")
	}
	replicas := replicasOf(s)
	for _, r := range replicas {
		if r.is("diverged") {
			f.add(Problem, "The replica %s has diverged: it could not apply some writes.", r["address"]).advise("Do not fail over to it. INFO replication there has the cause.")
		}
		if r["state"] == "online" && r.number("lag") > silentSecondsMax {
			f.add(Warning, "The replica %s has been silent for %d s.", r["address"], r.number("lag")).
				advise("Check that it runs, and the network. After repl_timeout it is disconnected.")
		}
	}
	if _, counted := s.info["min_slaves_good_slaves"]; counted && s.settings != nil && s.info["role"] == "master" {
		needed, _ := strconv.ParseInt(s.settings.Text("min-replicas-to-write"), 10, 64)
		if good := s.info.number("min_slaves_good_slaves"); good < needed {
			f.add(Problem, "min_replicas_to_write is %d, and the server has %s in touch: writes are refused.", needed, count(good, "replica")).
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
	"connecting":  "Check that it runs, its address in site_peers, and that site_password and site_tls are the same there.",
	"paused":      "CRDT.RESUME SITE mends the line.",
	"unknown":     "Add it to site_peers here, or take it out at the other sites.",
	"left-behind": "Bring it back, and it takes whole partitions; or take it out of site_peers everywhere.",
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
			found := f.add(Warning, "Site %d is not connected%s (%s). Its changes arrive only if another site passes them on.", site, of, state).
				advise("%s", strings.Replace(advice, "SITE", strconv.Itoa(site), 1))
			if strings.Contains(troubles[site], "duplicate site_id") {
				found.Level = Problem
				found.advise("Two servers have this site_id. Stop this one, or give it a site_id of its own and name it in site_peers everywhere.")
			}
			if trouble := troubles[site]; trouble != "" {
				found.because(errors.New(trouble))
			}
		}
		if differed, refused := s.info.number("crdt_divergences_total"), s.info.number("crdt_refusals_total"); differed+refused > 0 {
			f.add(Warning, "Other sites have differed%s in %s, and %s could not be made here.", of, count(differed, "partition"), count(refused, "change")).
				advise("The log names the keys: check them. CRDT.DIGEST shows whether the sites agree again.")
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
