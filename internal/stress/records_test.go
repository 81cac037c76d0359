//go:build linux

package stress

import (
	"slices"

	"hyperkv/resp"
)

// checkedItemsMax bounds the time of a check.
const checkedItemsMax = 20_000

// records are the commands of an application that adds, removes and reads items by their names.
type records struct {
	add, remove, read func(id int) command
	// prepare has the commands that precede add.
	prepare []func(id int) command
	// draw reads a random member of an item's hash, set or sorted set. It is nil for other types.
	draw func(id int) command
	// want is the reply to read. It may come as the only element of an array. That for a missing item is null, the integer 0 or an empty array.
	want func(id int) string
}

func (r records) of(l *workload) application {
	return application{step: r.step, probe: r.read, hasMembers: r.draw != nil, check: func(c *connection) error {
		_, _, err := r.check(l, c)
		return err
	}}
}

// step removes only what the worker has added itself: the oldest items, the newest, or any.
func (r records) step(k *worker) error {
	stored, _ := k.ownItems.LoadOrStore(k.server, new([]int))
	own := stored.(*[]int)
	if r.draw != nil {
		k.do(r.draw(k.rand.Int())...) // the collection may be empty
	}
	if len(*own) == 0 || !k.wantsToRemove() {
		added, err := k.add(k.batch(), r.add, r.prepare...)
		*own = append(*own, added...)
		return err
	}
	count := min(k.batch(), len(*own))
	last := len(*own) - count
	at := []int{0, last, last, k.rand.IntN(last + 1)}[k.rand.IntN(4)]
	ids := (*own)[at : at+count]
	replies, writes := k.write(commandsFor(ids, r.remove)...)
	for i, id := range ids {
		if replies[i].err == nil && replies[i].Int == 0 {
			k.noteMissing()
		} else {
			k.noteRemoved(id, writes[i])
		}
	}
	*own = slices.Delete(*own, at, at+count)
	return firstError(replies)
}

func (r records) check(l *workload, c *connection) (ids []int, found map[int]bool, err error) {
	ids, found = l.sample(checkedItemsMax), map[int]bool{}
	for batch := range slices.Chunk(ids, l.batch()) {
		for i, got := range c.pipeline(commandsFor(batch, r.read)...) {
			id := batch[i]
			if got.err != nil {
				return nil, nil, got.err
			}
			isEmpty := got.Kind == resp.KindArray && len(got.Elems) == 0
			if len(got.Elems) == 1 {
				got.Value = got.Elems[0]
			}
			if found[id] = !got.Null && !isEmpty && got.Text() != "0"; found[id] && got.Text() != r.want(id) {
				l.world.report(damaged, "%.60q at %v is %.60q", r.read(id), c.server, got.Text())
			}
		}
	}
	l.judge(c.server, ids, found)
	return ids, found, nil
}
