package watch

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/topology"
)

// others are the panels about other servers: the nodes of a cluster, sites, a primary and replicas. What is wrong
// with them is added to the alerts of p.
func (w *Watcher) others(r *reading, p *Picture) (panels []Panel) {
	if r.info["cluster_enabled"] == "1" {
		panels = w.cluster(p)
	}
	if r.info["crdt_enabled"] == "1" {
		panels = append(panels, w.sites(p))
	}
	if replication := replication(r.info); len(replication.Rows) > 0 && r.info["role_source"] != "raft" {
		panels = append(panels, replication)
	}
	if len(panels) == 0 {
		return []Panel{{ID: "alone", Title: "Other servers", Problem: r.problem, Empty: "This is a standalone server: no cluster, no active-active sites and no replicas."}}
	}
	return panels
}

func (w *Watcher) cluster(p *Picture) []Panel {
	nodes := Panel{ID: "nodes", Title: "Nodes", Columns: []Column{words("Node"), words("State"), minor(words("Address")), minor(words("Zone")),
		bars("Leader of"), numbers("Replicas"), minor(words("Version"))}}
	v, problem := w.ask("CLUSTER STATUS")
	s, err := topology.DecodeStatus(v.Str)
	if err != nil {
		nodes.Problem = cmp.Or(problem, Printable(err.Error()))
		return []Panel{nodes}
	}
	t := s.Topology
	nodes.Note = fmt.Sprintf("replication factor %d, epoch %d", t.Rules.Replicas, t.Epoch)
	if shortage := t.Shortage(); shortage != "" {
		p.Alerts = append(p.Alerts, "Too few nodes: "+shortage+".")
	}
	if waits := s.Waits(); waits != nil {
		p.Alerts = append(p.Alerts, "No room: "+Printable(waits[0].What+"; "+waits.Remedy())+".")
	}
	if len(s.Rivals) > 0 {
		p.Alerts = append(p.Alerts, "Two clusters: "+Printable(s.RivalsLine())+".")
	}
	for _, line := range s.BrokenLinks() {
		p.Alerts = append(p.Alerts, "Broken link: "+Printable(line)+".")
	}
	for _, n := range t.Nodes {
		name, leads := topology.Name(n.ID), len(s.Led(n.ID))
		state := nodeState(&n, s.Reports[n.ID])
		if state.Tone == Bad {
			p.Alerts = append(p.Alerts, "Node "+Printable(name)+": "+state.Text+".")
		}
		if n.ID == s.Self.ID {
			name += " (this node)"
		}
		nodes.add(plain(name), state, plain(n.ClientAddress(false)), plain(cmp.Or(n.Zone, none)),
			bar(strconv.Itoa(leads), float64(leads)), plain(fmt.Sprint(t.Load(n.ID))), plain(n.Version))
	}
	nodes.scaleBars()
	return []Panel{nodes, groups(s)}
}

func nodeState(n *topology.Node, r topology.Report) Cell {
	switch {
	case r.Mismatched:
		return toned("refused", Bad)
	case !r.Reachable:
		return toned("down", Bad)
	case r.ClockOff:
		return toned("clock skew", Bad)
	case r.BackendFails:
		return toned("backend fails", Bad)
	case r.DiskIsFull():
		return toned("disk full", Bad)
	case r.Stopping:
		return toned("stopping", Warn)
	case n.Leaving:
		return toned("leaving", Warn)
	case n.Draining:
		return toned("drained", Warn)
	}
	return toned("up", Good)
}

func groups(s *topology.Status) Panel {
	t := s.Topology
	p := Panel{ID: "groups", Title: "Raft groups", Note: "in parentheses, each follower's lag in log entries", Columns: []Column{words("Group"), words("State"),
		words("Leader"), words("Followers"), minor(data("Slots")), minor(numbers("Term")), minor(numbers("Committed"))}}
	if m := t.Move; m != nil {
		p.Note = fmt.Sprintf("slots %v are moving from shard %d to %d", m.Slots, m.From, m.To)
	}
	for number, leader := range s.Leaders {
		state, slots := toned("ok", Good), none
		var followers []string
		for _, id := range t.Groups[number].Replicas {
			how := strconv.FormatUint(s.Lag(id, number), 10)
			if !s.Ready(id, number) {
				state, how = toned("degraded", Warn), "down"
				if s.Reports[id].Reachable {
					how = cmp.Or(s.Replica(id, number).Unready, "starting")
				}
			}
			if id != leader {
				followers = append(followers, topology.Name(id)+" ("+how+")")
			}
		}
		slices.Sort(followers)
		r := s.Replica(leader, number)
		if leader == "" {
			state, r = toned("no leader", Bad), s.Replica(s.Self.ID, number)
		}
		if number != t.Meta() {
			slots = strings.Trim(fmt.Sprint(t.SlotsOf(number)), "[]")
		}
		p.add(plain(t.GroupName(number)), state, plain(cmp.Or(topology.Name(leader), none)), plain(cmp.Or(strings.Join(followers, ", "), none)),
			plain(slots), plain(fmt.Sprint(r.Term)), plain(fmt.Sprint(r.Committed)))
	}
	return p
}

func (w *Watcher) sites(picture *Picture) Panel {
	v, problem := w.ask("CRDT.STATUS")
	p := Panel{ID: "sites", Title: "Sites", Problem: problem, Empty: "site_peers names no other site.", Columns: []Column{words("Site"), words("State"),
		numbers("Lag"), numbers("Unconfirmed"), minor(numbers("Sent")), minor(numbers("Received")), minor(data("Error"))}}
	if problem == "" {
		p.Note = fmt.Sprintf("this is site %d; %s conflicts merged", named(v, "site").Int, count(amount(named(v, "conflicts_total"))))
	}
	for _, peer := range named(v, "peers").Elems {
		site, state := fmt.Sprint(named(peer, "site").Int), toned(named(peer, "state").Text(), Good)
		if state.Text != "connected" {
			state.Tone = Bad
			picture.Alerts = append(picture.Alerts, "Site "+site+" is not connected: "+state.Text+".")
		}
		p.add(plain(site), state, plain(fmt.Sprint(named(peer, "lag_milliseconds").Int, " ms")), plain(count(amount(named(peer, "unconfirmed_partitions")))),
			plain(bytes(amount(named(peer, "sent_bytes_total")))), plain(bytes(amount(named(peer, "received_bytes_total")))),
			plain(cmp.Or(named(peer, "trouble").Text(), none)))
	}
	return p
}

func replication(info fields) Panel {
	p := Panel{ID: "replication", Title: "Replication", Columns: []Column{data("Server"), words("Role"), words("State"), numbers("Lag"), minor(numbers("Last contact"))}}
	if info["role"] == "slave" && info["master_host"] != "" {
		state, heard := toned("down", Bad), none
		if info["master_link_status"] == "up" {
			state, heard = toned("online", Good), span(info.number("master_last_io_seconds_ago"))
		} else if info["master_sync_in_progress"] == "1" {
			state = toned("full sync", Warn)
		}
		p.add(plain(net.JoinHostPort(info["master_host"], info["master_port"])), plain("primary"), state, plain(none), plain(heard))
	}
	for _, r := range info.numbered("slave") {
		state := toned(r["state"], Warn)
		if r["state"] == "online" {
			state.Tone = Good
		}
		p.add(plain(net.JoinHostPort(r["ip"], r["port"])), plain("replica"), state,
			plain(bytes(max(info.number("master_repl_offset")-r.number("offset"), 0))), plain(span(r.number("lag"))))
	}
	return p
}
