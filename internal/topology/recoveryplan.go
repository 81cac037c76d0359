package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"hyperkv/internal/slot"
)

// A RecoveryRequest is what an operator asks of CLUSTER RECOVER.
type RecoveryRequest struct {
	Lost []string `json:"lost"` // as Find takes them
	// Force carries the plan out. Empty lets groups of which no replica survives begin again without keys.
	Force bool `json:"force,omitempty"`
	Empty bool `json:"empty,omitempty"`
}

// A Survey is what a node that answers has on its disk.
type Survey struct {
	Node Node `json:"node"`
	// Topology is the newest that the node has. Logged reports whether it is only in the node's log of the meta group,
	// where it may not be committed.
	Topology *Topology  `json:"topology"`
	Logged   bool       `json:"logged,omitempty"`
	Logs     []LogState `json:"logs"`
}

// A LogState describes a Raft log that is not empty.
type LogState struct {
	Log         int    `json:"log"` // see LogOf
	Member      string `json:"member"`
	Incarnation uint64 `json:"incarnation"`
	// Term and Index are those of the last entry.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// The rest is zero unless the replica has been started. Voters are members, by the last configuration in the log.
	Voters  []string `json:"voters,omitempty"`
	Running bool     `json:"running,omitempty"`
	Leads   bool     `json:"leads,omitempty"`
	Barred  bool     `json:"barred,omitempty"`
	Failed  bool     `json:"failed,omitempty"`
}

// A RecoveryPlan says what a Recovery would do, or has begun to do.
type RecoveryPlan struct {
	// BaseEpoch is the epoch of the topology that the plan builds on.
	BaseEpoch uint64     `json:"base_epoch"`
	Lost      []LostNode `json:"lost"`
	Survivors []Node     `json:"survivors"`
	// Groups are those without a majority. The meta group is the last of them if MetaLost is set.
	Groups   []ChosenReplica `json:"groups"`
	MetaLost bool            `json:"meta_lost,omitempty"`
	Warnings []string        `json:"warnings,omitempty"`
	// Repeated reports whether earlier recoveries have dropped all named nodes. The rest of the plan is then empty.
	Repeated bool `json:"repeated,omitempty"`
}

// A LostNode is a node that a plan drops.
type LostNode struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	// SilentMillis is for how long the planning node has not heard it; 0 if not since the planning node's start.
	SilentMillis int64 `json:"silent_ms,omitempty"`
}

// A ChosenReplica is the replica from which a group goes on.
type ChosenReplica struct {
	Group       int          `json:"group"`
	Slots       []slot.Range `json:"slots,omitempty"`
	Node        string       `json:"node"`
	Incarnation uint64       `json:"incarnation"`
	// Index is that of the last entry in its log. Missing counts the later entries that are known to have been committed.
	Index   uint64 `json:"index"`
	Missing uint64 `json:"missing,omitempty"`
	// Empty reports whether the group begins with a new replica: always for the meta group, or else none survives.
	Empty bool `json:"empty,omitempty"`
}

// ErrUnsettled says that a recovery cannot be planned at this moment, but probably soon.
var ErrUnsettled = errors.New("the cluster is changing")

// NewestTopology is the topology that a recovery builds on: that of the highest epoch, and of equal ones an adopted one.
func NewestTopology(surveys []Survey) (newest *Topology) {
	for _, s := range surveys {
		if t := s.Topology; t != nil && t.valid() && (newest == nil || t.Epoch > newest.Epoch || t.Epoch == newest.Epoch && !s.Logged) {
			newest = t
		}
	}
	return newest
}

// PlanRecovery is step 1 of a Recovery, on the NewestTopology of the surveys of all nodes that answer.
func (t *Topology) PlanRecovery(q RecoveryRequest, surveys []Survey) (*RecoveryPlan, error) {
	p := &RecoveryPlan{BaseEpoch: t.Epoch}
	surveys = slices.DeleteFunc(slices.Clone(surveys), func(s Survey) bool { return t.Node(s.Node.ID) == nil })
	if err := t.sortOutNodes(p, q.Lost, surveys); err != nil || p.Repeated {
		return p, err
	}
	if t.Heir != "" {
		return nil, fmt.Errorf("%w, and has served no client: bootstrap a new cluster from that data", t.Inheriting())
	}
	var empty []string
	for number := range t.Groups {
		chosen, err := t.chooseReplica(p, number, surveys)
		if err != nil {
			return nil, err
		} else if chosen == nil {
			continue
		}
		if p.Groups, p.MetaLost = append(p.Groups, *chosen), number == t.Meta(); chosen.Empty && len(chosen.Slots) > 0 {
			empty = append(empty, t.GroupName(number))
		}
	}
	switch {
	case len(p.Groups) == 0 && !t.RecoveryPending():
		return nil, errors.New("every group has a majority without these nodes, so nothing needs to be recovered: " +
			"\"hyperkv cluster remove\" removes a node that is down")
	case len(empty) > 0 && q.Force && !q.Empty:
		return nil, fmt.Errorf("no replica survives of these groups: %s. --empty lets them begin again without their keys", strings.Join(empty, ", "))
	}
	t.warn(p)
	return p, nil
}

// sortOutNodes fills in the lost nodes and the survivors. Exactly the named nodes must be silent.
func (t *Topology) sortOutNodes(p *RecoveryPlan, names []string, surveys []Survey) error {
	answer := func(id string) int { return slices.IndexFunc(surveys, func(s Survey) bool { return s.Node.ID == id }) }
	named := map[string]bool{}
	for _, name := range names {
		silent := slices.DeleteFunc(slices.Clone(t.Nodes), func(n Node) bool { return !n.isCalled(name) || answer(n.ID) >= 0 })
		for _, n := range silent {
			named[n.ID] = true
		}
		if len(silent) > 0 || t.hasLost(name) {
			continue
		}
		if _, err := t.Find(name); err != nil {
			return err
		}
		return fmt.Errorf("node %.64q answers, so it is not lost", name)
	}
	if p.Repeated = len(named) == 0; p.Repeated {
		return nil
	}
	for _, n := range t.Nodes {
		switch at := answer(n.ID); {
		case named[n.ID]:
			p.Lost = append(p.Lost, LostNode{ID: n.ID, Address: n.ClusterAddress()})
		case at < 0:
			return fmt.Errorf("node %q does not answer at %s: start it, or name it as lost too", Name(n.ID), n.ClusterAddress())
		case surveys[at].Node.Level < LevelFloor:
			return fmt.Errorf("node %q runs a version that is too old to recover with this one: upgrade it first", Name(n.ID))
		default:
			p.Survivors = append(p.Survivors, Node{ID: n.ID, Card: surveys[at].Node.Card, Brings: n.Brings})
		}
	}
	return nil
}

// hasLost reports whether a recovery has dropped a node with some name, ID or cluster address.
func (t *Topology) hasLost(name string) bool {
	return slices.ContainsFunc(t.Recoveries, func(r Recovery) bool {
		return slices.Contains(r.Addresses, name) ||
			slices.ContainsFunc(r.Lost, func(id string) bool { return name == id || name == Name(id) || name == Hex(id) })
	})
}

// A survivingLog is a LogState with its node.
type survivingLog struct {
	LogState
	node string
}

// chooseReplica returns nil for a group that has a majority without the lost nodes.
func (t *Topology) chooseReplica(p *RecoveryPlan, number int, surveys []Survey) (*ChosenReplica, error) {
	var logs []survivingLog // the newest first
	for _, s := range surveys {
		if at := slices.IndexFunc(s.Logs, func(l LogState) bool { return l.Log == t.LogOf(number) }); at >= 0 {
			logs = append(logs, survivingLog{s.Logs[at], s.Node.ID})
		}
	}
	slices.SortFunc(logs, func(a, b survivingLog) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(a.node, b.node))
	})
	name, best := t.GroupName(number), slices.IndexFunc(logs, func(l survivingLog) bool { return !l.Failed })
	if running := slices.IndexFunc(logs, func(l survivingLog) bool { return l.Running }); running >= 0 && t.hasMajority(number, logs[running].Voters, logs) {
		if !slices.ContainsFunc(logs, func(l survivingLog) bool { return l.Leads }) {
			return nil, fmt.Errorf("%w: group %s has a majority, and is electing a leader", ErrUnsettled, name)
		}
		return nil, nil
	}
	chosen := &ChosenReplica{Group: number}
	if number == t.Meta() {
		chosen.Node, chosen.Empty = p.Coordinator(), true
		return chosen, nil
	}
	switch chosen.Slots = t.SlotsOf(number); {
	case len(logs) == 0:
		chosen.Node, chosen.Empty = p.Survivors[number%len(p.Survivors)].ID, true
	case best < 0:
		return nil, fmt.Errorf("the only surviving log of group %s, on node %q, has an entry that cannot be applied: see that node's server log", name, Name(logs[0].node))
	default:
		chosen.Node, chosen.Incarnation, chosen.Index = logs[best].node, logs[best].Incarnation, logs[best].Index
		if best > 0 {
			p.Warnings = append(p.Warnings, fmt.Sprintf("The replica of group %s on %s has stopped with an error, and is not used, though its log ends with entry %d.",
				name, Name(logs[0].node), logs[0].Index))
		}
		if l := logs[best]; l.Running && !slices.Contains(l.Voters, l.Member) {
			p.Warnings = append(p.Warnings, fmt.Sprintf("The replica of group %s on %s was being added or removed, and may lack writes of any age.", name, Name(l.node)))
		}
	}
	return chosen, nil
}

// hasMajority reports whether the surviving replicas of a group can elect a leader among some voters.
func (t *Topology) hasMajority(number int, voters []string, logs []survivingLog) bool {
	g, running, barred, led := &t.Groups[number], 0, 0, false
	for _, l := range logs {
		if l.Running && slices.Contains(voters, l.Member) && g.Hosts(l.node) && g.Added[l.node] == l.Incarnation {
			if running, led = running+1, led || l.Leads; l.Barred {
				barred++
			}
		}
	}
	if running < len(voters) && !led { // a barred replica waits for a leader, or for all voters
		running -= barred
	}
	return 2*running > len(voters)
}

// Coordinator is the survivor that carries out the plan. It is the same whichever node was asked, so two operators cannot
// begin two recoveries at once.
func (p *RecoveryPlan) Coordinator() string {
	return slices.MinFunc(p.Survivors, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) }).ID
}

// warn adds what follows from the plan beside the loss of writes.
func (t *Topology) warn(p *RecoveryPlan) {
	add := func(format string, args ...any) { p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...)) }
	if p.MetaLost {
		add("Users, passwords, settings and functions are those of epoch %d, the newest that the survivors know. Later changes are undone.", t.Epoch)
	}
	if t.Move != nil {
		add("The move of slots %v is cancelled. The slots go to the group that has their keys.", t.Move.Slots)
	}
	if t.Resharding != 0 {
		add("The reshard to %d shards goes on after the recovery.", t.Resharding)
	}
	if t.TakesIn() {
		add("The import or replication from another server is ended.")
	}
	copies := min(len(p.Survivors), t.Rules.Replicas)
	if copies < t.Rules.Replicas {
		add("Each key will have %d of %d copies until more nodes join.", copies, t.Rules.Replicas)
	}
	most := 0
	for _, n := range p.Survivors {
		most = max(most, t.Load(n.ID))
	}
	if load := (t.Meta()*copies + len(p.Survivors) - 1) / len(p.Survivors); load > most {
		add("A survivor will hold up to %d groups instead of %d. Copies that do not fit into max_memory wait until nodes join.", load, most)
	}
}
