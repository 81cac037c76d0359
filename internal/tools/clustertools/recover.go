package clustertools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/internal/shell"
	"hyperkv/internal/topology"
)

// unsettledPatience is for how long a plan is asked for again while a group elects a leader.
const unsettledPatience = time.Minute

// Recover says how the cluster would go on without lost nodes, and what that may lose. With force it has the cluster do
// so, and returns when all slots are served. With empty, groups of which no replica survives begin again without keys.
func (t *Tool) Recover(ctx context.Context, lost []string, force, empty bool) error {
	plan, err := t.askPlan(ctx, lost, false, empty)
	if err == nil && !plan.Repeated {
		if err = t.checkLost(ctx, plan); err == nil && force {
			plan, err = t.askPlan(ctx, lost, true, empty)
		}
	}
	if err != nil {
		return err
	}
	if plan.Repeated {
		fmt.Fprintln(t.Out, "An earlier recovery has given up these nodes.")
		return t.awaitRecovery(ctx)
	}
	if err := describePlan(t.Out, plan); err != nil {
		return err
	}
	if force {
		fmt.Fprintln(t.Out)
		return t.awaitRecovery(ctx)
	}
	again := []string{"--lost", strings.Join(lost, ",")}
	if slices.ContainsFunc(plan.Groups, losesKeys) {
		again = append(again, "--empty")
	}
	return t.done(nil, "\nNothing has changed. If the lost nodes can be started, do that instead: it loses nothing.\n"+
		"Otherwise switch them off for good: while they reach no survivor, they serve their own clients. Then run:\n"+
		"  hyperkv cluster recover%s", shell.More(slices.Concat(again, []string{"--yes"}, t.Flags)...))
}

// checkLost returns an error if a node that the plan gives up answers this tool.
func (t *Tool) checkLost(ctx context.Context, plan *topology.RecoveryPlan) error {
	s, err := t.status()
	if err != nil {
		return err
	}
	lost := func(id string) bool {
		return slices.ContainsFunc(plan.Lost, func(n topology.LostNode) bool { return n.ID == id })
	}
	if lines := stillAnswering(ctx, s, lost); len(lines) > 0 {
		return fmt.Errorf("%s. %s", lines[0], topology.NotLostRemedy)
	}
	return nil
}

func (t *Tool) askPlan(ctx context.Context, lost []string, force, empty bool) (*topology.RecoveryPlan, error) {
	words := []string{"RECOVER", "DRYRUN"}
	if force {
		words[1] = "FORCE"
	}
	if empty {
		words = append(words, "EMPTY")
	}
	words = append(append(words, "LOST"), lost...)
	for began := time.Now(); ; time.Sleep(4 * pollEvery) {
		text, err := t.ask(words...)
		if err == nil {
			plan := new(topology.RecoveryPlan)
			return plan, json.Unmarshal([]byte(text), plan)
		}
		why, unsettled := strings.CutPrefix(err.Error(), "TRYAGAIN ")
		if strings.HasPrefix(why, "unknown subcommand") {
			return nil, errors.New("the node runs a version that cannot recover: upgrade it first")
		} else if !unsettled || ctx.Err() != nil || time.Since(began) > unsettledPatience {
			return nil, errors.New(why)
		}
	}
}

func losesKeys(g topology.ChosenReplica) bool { return g.Empty && len(g.Slots) > 0 }

func describePlan(out io.Writer, plan *topology.RecoveryPlan) error {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "LOST NODE\tADDRESS\tLAST HEARD")
	for _, n := range plan.Lost {
		heard := "unknown"
		if n.SilentMillis != 0 {
			heard = (time.Duration(n.SilentMillis) * time.Millisecond).Round(time.Second).String() + " ago"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", topology.Name(n.ID), n.Address, heard)
	}
	fmt.Fprintln(w, "\nGROUP\tGOES ON FROM\tLAST ENTRY\tKNOWN TO BE LOST\tSLOTS")
	for i, g := range plan.Groups {
		from, missing := topology.Name(g.Node), "-"
		if g.Missing > 0 {
			missing = fmt.Sprint("entries up to ", g.Index+g.Missing)
		}
		switch slots := cmp.Or(listOf(g.Slots), "-"); {
		case plan.MetaLost && i == len(plan.Groups)-1:
			fmt.Fprintf(w, "meta\tepoch %d\t-\t-\t-\n", plan.BaseEpoch)
		case losesKeys(g):
			fmt.Fprintf(w, "%d\tNO REPLICA\t-\tALL KEYS\t%s\n", g.Group, slots)
		default:
			fmt.Fprintf(w, "%d\t%s\t%d\t%s\t%s\n", g.Group, from, g.Index, missing, slots)
		}
	}
	fmt.Fprintln(w, "\nAcknowledged writes to these slots are lost if only the lost nodes had them, and keys that such writes deleted come back.")
	for _, warning := range plan.Warnings {
		fmt.Fprintln(w, warning)
	}
	return w.Flush()
}

func listOf[T any](all []T) string { return strings.Trim(fmt.Sprint(all), "[]") }

// awaitRecovery waits until the last recovery has ended, and tells its outcome.
func (t *Tool) awaitRecovery(ctx context.Context) error {
	for told, since := "", time.Now(); ; time.Sleep(pollEvery) {
		s, err := t.status()
		if err != nil {
			return err
		}
		switch left := recoveryLeft(s); {
		case left == "":
			t.describeOutcome(s.Topology)
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("not over yet (%s): the cluster goes on with it", left)
		case left != told && time.Since(since) > 2*time.Second:
			told, since = left, time.Now()
			fmt.Fprintln(t.Out, told)
		}
	}
}

// recoveryLeft says what a recovery waits for; "" once the cluster serves.
func recoveryLeft(s *topology.Status) string {
	t := s.Topology
	switch leaderless := slices.Index(s.Leaders, ""); {
	case t.LastRecovery() == nil:
		return "waiting for this node to hear of the recovery"
	case t.Recovering() && downNode(s) != nil:
		return fmt.Sprintf("waiting for node %s: start it, or recover again without it", topology.Name(downNode(s).ID))
	case leaderless >= 0:
		return fmt.Sprintf("waiting for group %s to load its log and elect a leader", t.GroupName(leaderless))
	case t.RecoveryPending():
		return "finding out which groups have the keys of which slots"
	case t.Recovering():
		return "saving and deleting keys that groups have in slots of other groups"
	}
	return ""
}

func (t *Tool) describeOutcome(top *topology.Topology) {
	r := top.LastRecovery()
	fmt.Fprintf(t.Out, "The cluster serves again, with %s.\n", quantity.Of(uint64(len(top.Nodes)), "node"))
	for _, line := range []struct{ format, list string }{
		{"These slots have gone to the group that has their keys: %s\n", listOf(r.Reassigned)},
		{"These slots were being moved, and may lack keys of any age: %s\n", listOf(r.Incomplete)},
		{"These recovered groups have no keys: %s\n", listOf(r.Keyless)},
		{"These groups had keys in slots of other groups, which their leaders have saved to data_dir/cluster/recovered-*.rdb: %s\n", listOf(r.Strays)},
	} {
		if line.list != "" {
			fmt.Fprintf(t.Out, line.format, line.list)
		}
	}
	if shortage := top.Shortage(); shortage != "" {
		fmt.Fprintf(t.Out, "Now %s: %s, each with an empty data_dir.\n", shortage, top.ShortageRemedy())
	}
}

// adviseRecovery is the last line of a status. It says nothing unless a majority is gone, or a recovery is under way.
func (t *Tool) adviseRecovery(ctx context.Context, s *topology.Status) {
	if lost := s.LostMajority(); lost != nil {
		if lines := stillAnswering(ctx, s, func(id string) bool { return !s.Reports[id].Reachable }); len(lines) > 0 {
			fmt.Fprintf(t.Out, "\nA majority is out of reach, but:\n%s\nMend the network, and %s.\n", strings.Join(lines, "\n"), topology.MismatchRemedy)
			return
		}
		fmt.Fprintf(t.Out, "\nA majority is out of reach. Start the nodes that are down. If they are lost for good, this shows how to go on without them:\n"+
			"  hyperkv cluster recover%s\n", shell.More(slices.Concat([]string{"--lost", strings.Join(lost, ",")}, t.Flags)...))
	} else if s.Topology.Recovering() {
		fmt.Fprintf(t.Out, "\nA recovery is under way: %s.\n", recoveryLeft(s))
	}
}
