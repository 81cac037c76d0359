//go:build linux

package stress

import (
	"math"
	"strings"

	"hyperkv/resp"
)

// Orders are streams with a consumer group. An order is done once it is acknowledged, and is then trimmed or deleted.
type orders struct{ *workload }

func newOrders(l *workload) application {
	l.collections = min(l.collections, 200)
	o := orders{l}
	return application{step: o.step, check: o.check,
		probe: func(id int) command { return command{"XRANGE", l.collection(id), "-", "+", "COUNT", "1"} }}
}

func (o orders) step(k *worker) error {
	if !k.wantsToRemove() {
		_, err := k.add(o.batch(), func(id int) command { return command{"XADD", o.collection(id), "*", "order", o.value(id)} })
		return err
	}
	key := o.collection(k.rand.Int())
	read := k.do("XREADGROUP", "GROUP", "packers", k.server.name, "COUNT", itoa(o.batch()), "STREAMS", key, ">")
	if strings.HasPrefix(read.Text(), "NOGROUP") {
		return k.do("XGROUP", "CREATE", key, "packers", "0", "MKSTREAM").err
	}
	if len(read.Elems) == 0 {
		return read.err
	}
	entries := read.Elems[0].Elems[1].Elems
	acknowledge, remove := command{"XACK", key, "packers"}, command{"XDEL", key}
	for _, e := range entries {
		acknowledge, remove = append(acknowledge, e.Elems[0].Text()), append(remove, e.Elems[0].Text())
	}
	if !o.world.has("sites") && k.rand.IntN(2) == 0 { // a site would trim entries that have arrived behind its group
		remove = command{"XTRIM", key, "MAXLEN", "0", "ACKED"}
	}
	replies, writes := k.write(acknowledge, remove)
	if replies[0].Int != int64(len(entries)) {
		writes[1].acknowledged = 0
	}
	for _, id := range o.idsOf(entries) {
		o.noteRemoved(id, writes[1])
	}
	return firstError(replies)
}

func (o orders) idsOf(entries []resp.Value) (ids []int) {
	for _, e := range entries {
		if id, ok := o.idOf(e.Elems[1].Elems[1].Text()); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

func (o orders) check(c *connection) error {
	found := map[int]bool{}
	for number := range o.collections {
		for from := "-"; ; {
			page := c.do("XRANGE", o.collection(number), from, "+", "COUNT", itoa(o.batch()))
			if page.err != nil {
				return page.err
			}
			if len(page.Elems) == 0 {
				break
			}
			for _, id := range o.idsOf(page.Elems) {
				found[id] = true
			}
			from = "(" + page.Elems[len(page.Elems)-1].Elems[0].Text()
		}
	}
	o.judge(c.server, o.sample(math.MaxInt), found)
	return nil
}
