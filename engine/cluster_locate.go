package engine

import (
	"strings"

	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// Where a command belongs that has no one slot.
const (
	allSlots = -1 // it is about the keyspace
	noSlot   = -2 // any node runs it
)

// locate finds the slot of a command. Where keys may be of several, it is that of the first.
func (cs *clusterSession) locate(c *Command, args [][]byte) (int, error) {
	s, e := cs.session, cs.engine
	switch {
	case c.Is(Solitary):
		return noSlot, notInCluster(c)
	case c.aborts && s.multi != nil && !s.multi.failed:
		if s.multi.crossesSlots {
			return noSlot, resp.ErrCrossSlot
		}
		return cs.withWatched(s.multi.slot)
	case c.watches && s.multi != nil:
		return noSlot, nil
	case cs.scriptSlot != noSlot:
		return cs.scriptSlot, nil
	}
	at, err := e.slotOf(c, args)
	if err == nil && c.watches {
		return cs.withWatched(at)
	}
	return at, err
}

func notInCluster(c *Command) error {
	return resp.Error("ERR " + c.spokenName() + " is not allowed in cluster mode")
}

// spansGroups refuses a command over the keyspace where it would have to be atomic.
func spansGroups(c *Command) error {
	return resp.Error("CROSSSLOT " + c.spokenName() + " spans all slots: MULTI and scripts cannot run it without cluster_allow_cross_slot")
}

func (c *Command) spokenName() string {
	return strings.ToUpper(strings.Replace(c.fullName, "|", " ", 1))
}

func (e *Engine) slotOf(c *Command, args [][]byte) (at int, err error) {
	if c.simpleKey > 0 {
		return slot.Of(args[c.simpleKey]), nil
	}
	if c.Slot != nil {
		return c.Slot(args)
	}
	if c.Scope != ScopeKeys && c.Flags&(Read|Write) != 0 && c.Shares == nil {
		return allSlots, nil
	}
	keys, _ := c.KeyPositions(args) // what is wrong with them, the body will say
	if at = noSlot; c.Script != nil && !e.shardsAreGroups() {
		at = allSlots
	}
	for _, key := range keys {
		if at, err = e.joinSlots(at, slot.Of(args[key])); err != nil {
			break
		}
	}
	return at, err
}

// joinSlots is where two things belong that run as one.
func (e *Engine) joinSlots(a, b int) (int, error) {
	switch {
	case a < 0 || b < 0:
		return max(a, b), nil
	case a != b && e.shardsAreGroups():
		return a, resp.ErrCrossSlot
	}
	return a, nil
}

func (cs *clusterSession) withWatched(at int) (int, error) {
	if w := &cs.watch; w.any() {
		return cs.engine.joinSlots(at, w.slot)
	}
	return at, nil
}

// groupOf is the group in which a command runs.
func (cs *clusterSession) groupOf(at int) int {
	if at == allSlots {
		return cs.proxy.group
	}
	return cs.engine.Shards.Router.Layout().GroupOf(at)
}

// countCrossSlot counts an error if it tells a client that has not asked for the slots to keep to one slot. It returns the error.
func (cs *clusterSession) countCrossSlot(err error) error {
	refusal, _ := err.(resp.Error)
	if !cs.clusterAware && (refusal == errScriptCrossSlot || refusal == errScriptNonLocal || strings.HasPrefix(string(refusal), "CROSSSLOT ")) {
		cs.engine.Totals.CrossSlotErrors.Add(1)
	}
	return err
}

// beyondGroup says why a script cannot run a command where each shard is a group.
func (r *ScriptRun) beyondGroup(c *Command, args [][]byte) error {
	if c.Scope != ScopeKeys {
		return r.Session.cluster.countCrossSlot(spansGroups(c))
	}
	switch at, err := r.Engine.slotOf(c, args); {
	case err != nil:
		return r.Session.cluster.countCrossSlot(errScriptCrossSlot)
	case at == noSlot || c.Is(PubSub):
	case r.slot >= 0 && r.slot != at:
		return r.Session.cluster.countCrossSlot(errScriptCrossSlot)
	case r.seeksSlot:
		r.slot = at
		return errSeeksSlot
	case r.Session.cluster.current == nil || !r.Session.cluster.current.Serves(at):
		return r.Session.cluster.countCrossSlot(errScriptNonLocal)
	case r.slot == noSlot:
		r.slot = at
	}
	return nil
}

// KeepToSlot lets the script use only the slot of the keys that it has named, or else that of its first key, if it
// runs in a cluster.
func (r *ScriptRun) KeepToSlot() {
	if r.oneGroup {
		r.slot, _ = r.Engine.slotOf(r.Command, r.Args)
	}
}

const (
	errScriptCrossSlot resp.Error = "ERR Script attempted to access keys that do not hash to the same slot"
	errScriptNonLocal  resp.Error = "ERR Script attempted to access a non local key in a cluster node"
)
