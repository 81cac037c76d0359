package clustertools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/internal/topology"
)

// silentWait is how long a node may take to start before Status mentions its errors.
const silentWait = 2 * time.Second

// Status describes the cluster in tables, or as JSON. With wait it does that once the cluster has settled. It is an
// error if some slots have no leader.
func (t *Tool) Status(ctx context.Context, asJSON, wait bool) error {
	s, err := t.status()
	var w waiting
	for told, began := "", time.Now(); wait && (err != nil || w.unsettled(s) != nil) && ctx.Err() == nil; {
		// Even a refused password may be right once a starting node has its users.
		if err != nil && t.Err != nil && err.Error() != told && time.Since(began) > silentWait {
			told = err.Error()
			fmt.Fprintln(t.Err, "waiting for the node:", told)
		}
		time.Sleep(pollEvery)
		t.Close()
		t.conn = nil
		if next, failed := t.status(); ctx.Err() == nil {
			s, err = next, failed
		}
	}
	if err != nil {
		return err
	}
	if asJSON {
		err = json.NewEncoder(t.Out).Encode(s)
	} else if err = describe(t.Out, s); err == nil {
		t.adviseRecovery(ctx, s)
	}
	switch {
	case !s.Serves():
		return errors.New("some slots have no leader")
	case wait && err == nil:
		return w.unsettled(s)
	}
	return err
}

func describe(out io.Writer, s *topology.Status) error {
	t, w := s.Topology, tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	state := "serving, not settled"
	if !s.Serves() {
		state = "DOWN"
	} else if len(s.Rivals) > 0 {
		state = "TWO CLUSTERS"
	} else if s.Settled() && downNode(s) == nil && s.BrokenLinks() == nil && s.Waits() == nil {
		state = "ok"
	}
	fmt.Fprintf(w, "%s: %s, %s, replication factor %d, epoch %d, as %s sees it\n", state,
		quantity.Of(uint64(len(t.Nodes)), "node"), quantity.Of(uint64(t.Rules.Shards), "shard"), t.Rules.Replicas, t.Epoch, topology.Name(s.Self.ID))
	describeTroubles(w, s)
	if fmt.Fprintf(w, "feature level %d", t.Level); s.LevelHeld {
		fmt.Fprint(w, ", held")
	}
	fmt.Fprintln(w)
	site := "no site"
	if t.Site.ID != 0 {
		site = fmt.Sprint("site ", t.Site.ID)
	}
	if _, agreed := t.WantedSite(); !agreed {
		fmt.Fprintf(w, "site_id differs between the nodes: the cluster stays %s\n", site)
	} else if t.Site.ID != 0 {
		fmt.Fprintf(w, "the cluster is %s\n", site)
	}
	if t.Resharding != 0 {
		fmt.Fprintf(w, "resharding to %s: %s to go\n", quantity.Of(uint64(t.Resharding), "shard"), quantity.Of(uint64(t.SlotsToReshard()), "slot"))
	} else if inUse := t.ShardsInUse(); inUse < t.Rules.Shards {
		fmt.Fprintf(w, "the slots are in %d of the shards, and the others are empty\n", inUse)
	}
	if m := t.Move; m != nil {
		fmt.Fprintf(w, "slots %v are moving from shard %d to %d\n", m.Slots, m.From, m.To)
	}
	describeFollowers(w, s)
	fmt.Fprintln(w, "\nNODE\tADDRESS\tZONE\tSTATE\tFOR\tLEADS\tREPLICAS\tVERSION\tLEVEL")
	for _, n := range t.Nodes {
		r := s.Reports[n.ID]
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\t%d\n", topology.Name(n.ID), n.ClientAddress(false), cmp.Or(n.Zone, "-"),
			nodeState(&n, &r), since(s, r.SinceMillis), len(s.Led(n.ID)), t.Load(n.ID), n.Version, s.NodeLevel(&n))
	}
	fmt.Fprintln(w, "\nGROUP\tLEADER\tFOR\tTERM\tCOMMITTED\tFOLLOWERS (LAG)\tSLOTS")
	for number, id := range s.Leaders {
		r, leader, slots := s.Replica(id, number), cmp.Or(topology.Name(id), "NONE"), ""
		if id != "" && t.Groups[number].Pinned == id {
			leader += " (pinned)"
		}
		if number != t.Meta() {
			slots = strings.Trim(fmt.Sprint(t.SlotsOf(number)), "[]")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\n", t.GroupName(number), leader, since(s, r.LeadingMillis), r.Term, r.Committed,
			cmp.Or(followers(s, number), "-"), cmp.Or(slots, "-"))
	}
	return w.Flush()
}

// describeTroubles has a line for each thing that the operator should act on.
func describeTroubles(w io.Writer, s *topology.Status) {
	t := s.Topology
	for _, line := range s.BrokenLinks() {
		fmt.Fprintln(w, line)
	}
	for _, n := range t.Nodes {
		if r := s.Reports[n.ID]; r.Mismatched {
			fmt.Fprintf(w, "node %s runs, but it and node %s refuse each other (%s): %s\n", topology.Name(n.ID), topology.Name(s.Self.ID), r.Trouble, topology.MismatchRemedy)
		}
	}
	if len(s.Rivals) > 0 {
		fmt.Fprintf(w, "%s: %s\n", s.RivalsLine(), topology.RivalsRemedy)
	} else if shortage := t.Shortage(); shortage != "" {
		fmt.Fprintf(w, "%s: %s\n", shortage, t.ShortageRemedy())
	}
	if waits := s.Waits(); waits != nil {
		for _, wait := range waits {
			fmt.Fprintln(w, wait)
		}
		fmt.Fprintln(w, "to make room,", waits.Remedy())
	}
	for _, risk := range s.Risks() {
		fmt.Fprintf(w, "%s: %s\n", risk.What, risk.Remedy)
	}
}

func nodeState(n *topology.Node, r *topology.Report) string {
	state := "up"
	switch {
	case r.Mismatched:
		state = "REFUSED"
	case !r.Reachable:
		state = "DOWN"
	case r.Stopping:
		state = "stopping"
	case r.ClockOff:
		state = "CLOCK OFF"
	case r.BackendFails:
		state = "BACKEND FAILS"
	case r.DiskIsFull():
		state = "DISK FULL"
	}
	if n.Leaving {
		state += ", leaving"
	} else if n.Draining {
		state += ", drained"
	}
	return state
}

func followers(s *topology.Status, number int) string {
	var all []string
	g := &s.Topology.Groups[number]
	for _, id := range slices.Concat(g.Replicas, g.Retiring) {
		how := cmp.Or(s.Replica(id, number).Unready, strconv.FormatUint(s.Lag(id, number), 10))
		if !s.Reports[id].Reachable {
			how = "down"
		}
		if slices.Contains(g.Retiring, id) {
			how += ", retiring"
		}
		if id != s.Leaders[number] {
			all = append(all, fmt.Sprintf("%s (%s)", topology.Name(id), how))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// since is how long ago a time was, by the clock of the node.
func since(s *topology.Status, millis int64) string {
	if millis == 0 {
		return "-"
	}
	return (time.Duration(max(s.Reports[s.Self.ID].HeardMillis-millis, 0)) * time.Millisecond).Round(time.Second).String()
}
