package streams

import (
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// At a site, an entry may arrive behind the position of a group, or the group may pass it for the acknowledgements of other sites. The merge
// makes such an entry pending for object.LateConsumer. XREADGROUP delivers those entries as new ones, before the others, and removes
// that consumer with the last.

var wordDelConsumer = []byte("DELCONSUMER")

// lateEntries are the first late entries of one stream. gone are those among them that have been deleted.
type lateEntries struct{ ids, gone []object.StreamID }

// findLate notes and pins the late entries of the command's ith stream, and reports whether there are any to deliver.
func (r *reading) findLate(c *shard.Call, i int, s *object.StreamView, g *object.StreamGroup) (any bool) {
	if !c.Set().Scribed() || !r.fresh(i) {
		return false
	}
	holder, found := g.Consumer(object.LateConsumer)
	if !found {
		return false
	}
	var late lateEntries
	holder.EachPending(object.StreamID{}, func(p *object.StreamPending) bool {
		switch {
		case !s.PinEntry(p.ID, len(late.ids) == 0):
			c.ReadShort()
			return false
		case !s.Has(p.ID):
			late.gone = append(late.gone, p.ID)
			return true
		}
		late.ids = append(late.ids, p.ID)
		return int64(len(late.ids)) != r.count
	})
	if r.late == nil {
		r.late = map[string]lateEntries{}
	}
	r.late[string(r.key(c, i))] = late
	return len(late.ids) > 0
}

// deliverLate answers the late entries of a stream behind n others, and returns how many entries the reply has then.
func (r *reading) deliverLate(d *delivery, s *object.StreamView, n int64) int64 {
	late, found := r.late[string(d.key)]
	if !found {
		return n
	}
	delete(r.late, string(d.key))
	c, g := d.c, d.group
	holder, _ := g.Consumer(object.LateConsumer)
	holderNumber := holder.Number()
	for _, id := range late.ids {
		if n > 0 && !r.takesMore(c.Reply, n) {
			break
		}
		if p, _ := g.FindPending(id); p.Consumer != holderNumber { // CLAIM has just taken it
			continue
		}
		s.Range(id, id, func(e *object.StreamEntry) bool {
			r.replyNew(c.Reply, e)
			return false
		})
		if n++; r.noAck {
			late.gone = append(late.gone, id)
		} else {
			d.add(id, c.Clock, 1)
			d.to.SetActive(c.Clock)
		}
	}
	d.flush()
	for _, id := range late.gone {
		g.RemovePending(id)
		c.Effect(wordXAck, d.key, g.Name(), idText(c, id))
	}
	datatype.NoteAcknowledged(c, d.key, late.gone)
	if holder, _ = g.Consumer(object.LateConsumer); holder.Pending() == 0 && holderNumber != d.to.Number() {
		g.RemoveConsumer(object.LateConsumer)
		c.Effect(wordXGroup, wordDelConsumer, d.key, g.Name(), object.LateConsumer)
		d.to, _ = g.Consumer(r.consumer)
	}
	return n
}
