package topology

import "hyperkv/internal/slot"

// Holdings are what one copy of a group's log says about slots.
//
// A topology reaches a node within a second, while the node's logs may lag for minutes, or be ahead of its topology. So
// once a majority is lost, the topology alone does not say which group has the keys of a slot that was moved.
type Holdings struct {
	// FenceEpoch and Sealed are the group's fence. Sealed slots were being copied or deleted, so their keys may be incomplete.
	FenceEpoch uint64      `json:"fence_epoch"`
	Sealed     *slot.Range `json:"sealed,omitempty"`
	// Keys counts the keys by slot, in all databases and with the CRDT metadata of a site.
	Keys map[int]int `json:"keys,omitempty"`
	// Keyless reports whether the group has no keys at all, and Site which site its log says that it belongs to.
	Keyless bool `json:"keyless,omitempty"`
	Site    Site `json:"site,omitzero"`
	// Current reports whether both the log and the topology are known to be the newest.
	Current bool `json:"-"`
}

func (h *Holdings) seals(at int) bool { return h.Sealed != nil && h.Sealed.Has(at) }

func (h *Holdings) keysIn(r slot.Range) (keys int) {
	for at := r.First; at <= r.Last; at++ {
		keys += h.Keys[at]
	}
	return keys
}

// AssignSlots returns which shard is to own each slot, given the holdings of the groups with keys, by group. A group without
// a replica has zero Holdings. A site decides for whole partitions.
//
//  1. The owner in the topology keeps a slot if the owner is Current, or if no other group has keys in the slot.
//  2. Otherwise one of the groups with keys in the slot gets it: an unsealed group before a sealed one, then the group with
//     the later fence, then the group with more keys, then the owner.
//  3. Slots without any keys follow their neighbours if both have gone to the same group, which keeps the ranges few.
//
// The keys that a group has in slots of other groups are older or incomplete copies.
func (t *Topology) AssignSlots(holdings []Holdings) *slot.Table {
	owners := t.Table()
	if t.Rules.CrossSlot {
		return owners
	}
	assigned, step := *owners, 1
	if t.Site.ID != 0 {
		step = slot.PartitionSlots
	}
	previous := -1 // the last slot with keys, while the slots since have had the same owner
	for first := 0; first < slot.Count; first += step {
		unit, owner := slot.Range{First: first, Last: first + step - 1}, int(owners[first])
		if previous >= 0 && int(owners[previous]) != owner {
			previous = -1
		}
		holder, hasKeys := holderOf(unit, owner, holdings)
		if hasKeys && previous >= 0 && int(assigned[previous]) == holder {
			unit.First = previous
		}
		if assigned.Give(unit, holder); hasKeys {
			previous = unit.Last
		}
	}
	return &assigned
}

// holderOf applies rules 1 and 2 of AssignSlots to a slot or a partition.
func holderOf(unit slot.Range, owner int, holdings []Holdings) (holder int, hasKeys bool) {
	if owner < len(holdings) && holdings[owner].Current {
		return owner, true
	}
	holder, most := owner, 0
	for number := range holdings {
		h := &holdings[number]
		keys := h.keysIn(unit)
		better := keys > 0
		if better && most > 0 {
			switch best := &holdings[holder]; {
			case h.seals(unit.First) != best.seals(unit.First):
				better = best.seals(unit.First)
			case h.FenceEpoch != best.FenceEpoch:
				better = h.FenceEpoch > best.FenceEpoch
			default:
				better = keys > most || keys == most && number == owner
			}
		}
		if better {
			holder, most = number, keys
		}
	}
	return holder, most > 0
}
