package server

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
)

var slotStatsCommand = engine.Command{
	Name: "SLOT-STATS", Arity: -4, Start: startSlotStats, Session: inCluster(refuseInside), Flags: engine.Loading | engine.Stale,
	Tips:    []string{"nondeterministic_output", "request_policy:all_shards"},
	Summary: "Answers the keys, memory, CPU time and traffic of the node's slots.",
	Since:   "8.2.0", Complexity: "O(N) with the number of keys in the shards of the slots",
	Syntax: "filter(SLOTSRANGE slotsrange(start-slot:integer end-slot:integer) | ORDERBY orderby(metric:string [LIMIT limit:integer] order[ASC | DESC]))",
}

const (
	slotStatsSetting = "cluster-slot-stats-enabled"
	// slotStatsLimit is how many slots ORDERBY answers without LIMIT.
	slotStatsLimit = 16

	errSlotRange resp.Error = "ERR Invalid or out of range slot"
)

// The metrics of a slot, in the order of the reply.
const (
	slotKeys = iota
	slotMemory
	slotMicros
	slotBytesIn
	slotBytesOut
)

// slotMetrics has the name of each metric, and the word of cluster-slot-stats-enabled that enables the metric.
var slotMetrics = [...]struct{ name, word string }{
	slotKeys:     {"key-count", ""},
	slotMemory:   {"memory-bytes", "mem"},
	slotMicros:   {"cpu-usec", "cpu"},
	slotBytesIn:  {"network-bytes-in", "net"},
	slotBytesOut: {"network-bytes-out", "net"},
}

func enablesSlotMetric(setting, word string) bool {
	return word == "" || setting == "yes" || slices.Contains(strings.Fields(setting), word)
}

// slotCounters counts the cost of commands by slot. A slot's commands run on one shard, and a shard has ranges of
// slots, so cores do not compete for these words. Safe for concurrent use.
type slotCounters [slot.Count]struct{ nanos, bytesIn, bytesOut atomic.Int64 }

// record gives each key's slot an equal share of a command's cost, given the positions of the keys.
func (c *slotCounters) record(m *engine.Measurement, keys []int) {
	nanos, in, out := m.Nanos, int64(m.RequestBytes), int64(m.ReplyBytes)
	for len(keys) > 0 {
		at, run := slot.Of(m.Args[keys[0]]), 1
		for run < len(keys) && slot.Of(m.Args[keys[run]]) == at {
			run++
		}
		take := func(left *int64, to *atomic.Int64) {
			share := *left
			if run < len(keys) {
				share = share * int64(run) / int64(len(keys))
			}
			*left -= share
			to.Add(share)
		}
		take(&nanos, &c[at].nanos)
		take(&in, &c[at].bytesIn)
		take(&out, &c[at].bytesOut)
		keys = keys[run:]
	}
}

// A slotSet says of each slot whether it is in the set.
type slotSet [slot.Count]bool

// servedSlots are the slots for which CLUSTER SLOTS lists this node; all on a single server.
func servedSlots(e *engine.Engine) *slotSet {
	served := new(slotSet)
	if e.Cluster() == nil {
		for at := range served {
			served[at] = true
		}
		return served
	}
	groups, _ := e.Cluster().Status().Listed()
	layout := e.Shards.Router.Layout()
	for at := range served {
		served[at] = groups&(1<<layout.GroupOf(at)) != 0
	}
	return served
}

// writeRanges writes each run of slots as its first and its last slot, or as its only one.
func (s *slotSet) writeRanges(w *resp.Writer) {
	at, ranges := w.Deferred(), 0
	for last := 0; last < slot.Count; last++ {
		if !s[last] {
			continue
		}
		first := last
		for last+1 < slot.Count && s[last+1] {
			last++
		}
		if ranges++; first < last {
			w.Array(2)
			w.Int(int64(first))
		} else {
			w.Array(1)
		}
		w.Int(int64(last))
	}
	w.SetArray(at, ranges)
}

// A slotQuery is the arguments of CLUSTER SLOT-STATS.
type slotQuery struct {
	// tenant, unless nil, sees only the keys of its databases, and no CPU time or traffic, which are not counted by database.
	tenant *users.User

	metrics []int // that are enabled
	slots   slot.Range
	orderBy int // a metric, or -1 for the order of the slots
	limit   int
	// ascending is the direction of orderBy. Equal slots are in ascending order either way.
	ascending bool
}

// slotRow is one element of the reply.
type slotRow struct {
	slot   int
	values [len(slotMetrics)]int64
}

// CLUSTER SLOT-STATS SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC]
func startSlotStats(s *engine.Session, c *engine.Command, args [][]byte) bool {
	e := s.Engine()
	q, err := parseSlotQuery(e.Params.String(slotStatsSetting), engine.LimitedToOwn(s, c.FullName()), args)
	if e.Cluster() == nil {
		err = resp.ErrNoCluster
	}
	reply, answer := resp.Writer{Proto: s.Proto()}, s.Later(c) // Later counts the command
	go func() {
		if err == nil {
			err = q.answer(e, &reply)
		}
		answer(func(w *resp.Writer) error {
			if err == nil {
				w.Buf = reply.Buf
			}
			return err
		})
	}()
	return true
}

func parseSlotQuery(setting string, tenant *users.User, args [][]byte) (*slotQuery, error) {
	q := &slotQuery{slots: slot.Range{Last: slot.Count - 1}, orderBy: -1, limit: slot.Count, tenant: tenant}
	for metric, m := range slotMetrics {
		if enablesSlotMetric(setting, m.word) {
			q.metrics = append(q.metrics, metric)
		}
	}
	switch {
	case resp.WordIs(args[2], "SLOTSRANGE") && len(args) == 5:
		return q, q.parseRange(args[3], args[4])
	case resp.WordIs(args[2], "ORDERBY"):
		return q, q.parseOrder(args[3], args[4:])
	}
	return nil, resp.SubcommandSyntax("cluster", args[1])
}

func (q *slotQuery) parseRange(start, end []byte) error {
	first, firstValid := numberIn(start, 0, slot.Count-1)
	last, lastValid := numberIn(end, 0, slot.Count-1)
	switch {
	case !firstValid || !lastValid:
		return errSlotRange
	case first > last:
		return resp.Error("ERR Start slot number " + strconv.Itoa(first) + " is greater than end slot number " + strconv.Itoa(last))
	}
	q.slots = slot.Range{First: first, Last: last}
	return nil
}

func (q *slotQuery) parseOrder(name []byte, options [][]byte) error {
	for _, metric := range q.metrics {
		if strings.EqualFold(string(name), slotMetrics[metric].name) {
			q.orderBy = metric
		}
	}
	if q.orderBy < 0 {
		return resp.Error("ERR Unrecognized sort metric for ORDERBY.")
	}
	q.limit = slotStatsLimit
	for limits, directions := 0, 0; len(options) > 0; options = options[1:] {
		switch {
		case resp.WordIs(options[0], "LIMIT") && len(options) > 1:
			options = options[1:]
			limit, ok := numberIn(options[0], 1, slot.Count)
			if !ok {
				return resp.Error("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).")
			}
			q.limit = limit
			limits++
		case resp.WordIs(options[0], "ASC"), resp.WordIs(options[0], "DESC"):
			q.ascending = resp.WordIs(options[0], "ASC")
			directions++
		default:
			return resp.ErrSyntax
		}
		if limits > 1 || directions > 1 {
			return resp.Error("ERR Multiple filters of the same type are disallowed.")
		}
	}
	return nil
}

func (q *slotQuery) answer(e *engine.Engine, w *resp.Writer) error {
	var rows []slotRow
	served, counters := servedSlots(e), stateOf(e).meter.slots.Load()
	for at := q.slots.First; at <= q.slots.Last; at++ {
		if !served[at] {
			continue
		}
		row := slotRow{slot: at}
		if counters != nil && q.tenant == nil {
			c := &counters[at]
			row.values[slotMicros], row.values[slotBytesIn], row.values[slotBytesOut] = c.nanos.Load()/1000, c.bytesIn.Load(), c.bytesOut.Load()
		}
		rows = append(rows, row)
	}
	// An order that does not depend on the keys comes first, so that fewer shards are walked.
	orderNeedsKeys := q.orderBy == slotKeys || q.orderBy == slotMemory
	if !orderNeedsKeys {
		rows = q.order(rows)
	}
	if err := q.countKeys(e, rows); err != nil {
		return err
	}
	if orderNeedsKeys {
		rows = q.order(rows)
	}
	w.Array(len(rows))
	for _, row := range rows {
		w.Array(2)
		w.Int(int64(row.slot))
		w.Map(len(q.metrics))
		for _, metric := range q.metrics {
			w.BulkString(slotMetrics[metric].name)
			w.Int(row.values[metric])
		}
	}
	return nil
}

// order sorts rows that are in the order of their slots, and applies the limit.
func (q *slotQuery) order(rows []slotRow) []slotRow {
	if q.orderBy >= 0 {
		slices.SortStableFunc(rows, func(a, b slotRow) int {
			if q.ascending {
				return cmp.Compare(a.values[q.orderBy], b.values[q.orderBy])
			}
			return cmp.Compare(b.values[q.orderBy], a.values[q.orderBy])
		})
	}
	return rows[:min(len(rows), q.limit)]
}

// countKeys fills in the keys and the memory of the rows, over all databases. Keys are not indexed by slot, so it walks
// the shards of the slots.
func (q *slotQuery) countKeys(e *engine.Engine, rows []slotRow) error {
	layout, withMemory := e.Shards.Router.Layout(), slices.Contains(q.metrics, slotMemory)
	bySlot, needed := make([]*slotRow, slot.Count), make([]bool, len(e.Shards.Shards))
	for i := range rows {
		bySlot[rows[i].slot], needed[layout.Slots[rows[i].slot]] = &rows[i], true
	}
	for _, s := range e.Shards.Shards {
		if !needed[s.Index] {
			continue
		}
		err := walkKeys(e, s, 0, func(db int, _ *keyspace.DB, entry keyspace.Entry) {
			if q.tenant != nil && !q.tenant.MayUseDatabase(db) {
				return
			}
			// While a slot moves, two shards have its keys.
			if at := slot.Of(entry.Key()); bySlot[at] != nil && int(layout.Slots[at]) == s.Index {
				bySlot[at].values[slotKeys]++
				if withMemory {
					bySlot[at].values[slotMemory] += int64(entry.MemoryBytes())
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
