package server

import (
	"fmt"
	"math"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// HOTKEYS finds the keys on which a server spends the most time or traffic. In a cluster it is about the commands that
// this node runs.
var hotkeys = engine.Command{
	Name: "HOTKEYS", Arity: -2,
	Summary: "Finds the keys that cost the most CPU time or network traffic.",
	Since:   "8.6.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "START", Arity: -2, Session: hotkeysStart, Flags: ofHotkeys, Tips: []string{"request_policy:special"},
		Summary: "Begins to attribute the cost of commands to their keys.",
		Since:   "8.6.0", Complexity: "O(1)",
		Syntax: "METRICS metrics(count:integer [CPU] [NET]) [COUNT k:integer] [DURATION seconds:integer] [SAMPLE ratio:integer] " +
			"[SLOTS slots(count:integer slot:integer [slot ...])]",
	}, {
		Name: "STOP", Arity: 2, Session: hotkeysStop, Flags: ofHotkeys, Tips: []string{"request_policy:special"},
		Summary: "Ends the tracking, and keeps its results.",
		Since:   "8.6.0", Complexity: "O(1)",
	}, {
		Name: "GET", Arity: 2, Session: hotkeysGet, Flags: ofHotkeys, Databases: engine.DatabaseSpec{Every: true},
		Tips:    []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
		Summary: "Answers the results of the running or the latest tracking.",
		Since:   "8.6.0", Complexity: "O(N) with the number of shards",
	}, {
		Name: "RESET", Arity: 2, Session: hotkeysReset, Flags: ofHotkeys, Tips: []string{"request_policy:special"},
		Summary: "Frees the results of a tracking that has ended.",
		Since:   "8.6.0", Complexity: "O(1)",
	}, helpRow("", "8.6.1")},
}

const (
	ofHotkeys = engine.Admin | engine.NoScript

	hotCountDefault = 10
	hotCountMax     = 64
	hotSecondsMax   = 1_000_000

	errTracking resp.Error = "ERR hotkey tracking session already in progress"
)

// HOTKEYS START METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot [slot ...]]
func hotkeysStart(c *engine.Context) error {
	m := stateOf(c.Engine).meter
	if m.tracking.Load() != nil { // before any error in the arguments
		return errTracking
	}
	o := hotOptions{count: hotCountDefault, sampleRatio: 1}
	args, err := o.parseMetrics(c.Args[2:])
	for err == nil && len(args) > 0 {
		args, err = o.parseOption(c.Engine, args)
	}
	if err == nil {
		err = m.startTracking(o)
	}
	if err != nil {
		return err
	}
	return c.Reply.OK()
}

// parseMetrics reads METRICS and its words, and returns the arguments behind them. As in Redis, an unknown metric
// beside a known one is ignored.
func (o *hotOptions) parseMetrics(args [][]byte) (rest [][]byte, err error) {
	if len(args) < 2 || !resp.WordIs(args[0], "METRICS") {
		return nil, resp.Error("ERR METRICS parameter is required")
	}
	count, ok := numberIn(args[1], 1, 2)
	if !ok {
		return nil, resp.Error("ERR METRICS count must be > 0 and <= 2")
	}
	if args = args[2:]; len(args) < count {
		return nil, resp.Error("ERR METRICS count does not match number of metric types provided")
	}
	for _, arg := range args[:count] {
		for name, chosen := range map[string]*bool{"CPU": &o.cpu, "NET": &o.net} {
			if !resp.WordIs(arg, name) {
				continue
			}
			if *chosen {
				return nil, resp.Error("ERR METRICS " + name + " defined more than once!")
			}
			*chosen = true
		}
	}
	if !o.cpu && !o.net {
		return nil, resp.Error("ERR METRICS no valid metrics passed. Supported: CPU|NET")
	}
	return args[count:], nil
}

// parseOption reads one option, and returns the arguments behind it.
func (o *hotOptions) parseOption(e *engine.Engine, args [][]byte) (rest [][]byte, err error) {
	var ok bool
	switch {
	case len(args) < 2:
		return nil, resp.ErrSyntax
	case resp.WordIs(args[0], "COUNT"):
		if o.count, ok = numberIn(args[1], 1, hotCountMax); !ok {
			return nil, resp.Error("ERR COUNT must be between 1 and 64")
		}
	case resp.WordIs(args[0], "DURATION"):
		seconds, ok := numberIn(args[1], 1, hotSecondsMax)
		if !ok {
			return nil, resp.Error("ERR DURATION must be between 1 and 1000000")
		}
		o.duration = time.Duration(seconds) * time.Second
	case resp.WordIs(args[0], "SAMPLE"):
		if o.sampleRatio, ok = numberIn(args[1], 1, math.MaxInt32); !ok {
			return nil, resp.Error("ERR SAMPLE ratio must be positive")
		}
	case resp.WordIs(args[0], "SLOTS"):
		return o.parseSlots(e, args[1:])
	default:
		return nil, resp.ErrSyntax
	}
	return args[2:], nil
}

// parseSlots reads a count and so many slots, and returns the arguments behind them.
func (o *hotOptions) parseSlots(e *engine.Engine, args [][]byte) (rest [][]byte, err error) {
	count, ok := numberIn(args[0], 1, slot.Count)
	switch args = args[1:]; {
	case e.Cluster() == nil:
		return nil, resp.Error("ERR SLOTS parameter cannot be used in non-cluster mode")
	case o.slots != nil:
		return nil, resp.Error("ERR SLOTS parameter already specified")
	case !ok:
		return nil, resp.Error("ERR SLOTS count must be between 1 and 16384")
	case len(args) < count:
		return nil, resp.Error("ERR not enough slot numbers provided")
	}
	o.slots = new(slotSet)
	served := servedSlots(e)
	for _, arg := range args[:count] {
		switch at, ok := numberIn(arg, 0, slot.Count-1); {
		case !ok:
			return nil, errSlotRange
		case !served[at]:
			return nil, resp.Error(fmt.Sprintf("ERR slot %d not handled by this node", at))
		case o.slots[at]:
			return nil, resp.Error("ERR duplicate slot number")
		default:
			o.slots[at] = true
		}
	}
	return args[count:], nil
}

// HOTKEYS STOP
func hotkeysStop(c *engine.Context) error {
	if m := stateOf(c.Engine).meter; !m.stopTracking(m.tracking.Load()) {
		return c.Reply.Null()
	}
	return c.Reply.OK()
}

// HOTKEYS GET
//
// The reply is an array of one map, so that a proxy can join the replies of several nodes.
func hotkeysGet(c *engine.Context) error {
	t, w := stateOf(c.Engine).meter.latestTracker(), c.Reply
	if t == nil {
		return w.Null()
	}
	end, active := t.end.Load(), int64(0)
	if end == nil {
		now := readProcessTime()
		end, active = &now, 1
	}
	totals := t.totals()
	byNanos, byBytes := t.hottest()
	selects, samples := t.slots != nil, t.slots != nil && t.sampleRatio > 1

	w.Array(1)
	at, fields := w.Deferred(), 0
	field := func(name string) {
		w.BulkString(name)
		fields++
	}
	number := func(shown bool, name string, n int64) {
		if shown {
			field(name)
			w.Int(n)
		}
	}
	number(true, "tracking-active", active)
	number(true, "sample-ratio", int64(t.sampleRatio))
	field("selected-slots")
	if selects {
		t.slots.writeRanges(w)
	} else {
		servedSlots(c.Engine).writeRanges(w)
	}
	number(samples, "sampled-commands-selected-slots-us", totals.sampled.nanos/1000)
	number(selects, "all-commands-selected-slots-us", totals.selected.nanos/1000)
	number(true, "all-commands-all-slots-us", totals.all.nanos/1000)
	number(samples, "net-bytes-sampled-commands-selected-slots", totals.sampled.bytes)
	number(selects, "net-bytes-all-commands-selected-slots", totals.selected.bytes)
	number(true, "net-bytes-all-commands-all-slots", totals.all.bytes)
	number(true, "collection-start-time-unix-ms", t.start.at.UnixMilli())
	number(true, "collection-duration-ms", end.at.Sub(t.start.at).Milliseconds())
	number(t.cpu, "total-cpu-time-user-ms", int64((end.userSeconds-t.start.userSeconds)*1000))
	number(t.cpu, "total-cpu-time-sys-ms", int64((end.systemSeconds-t.start.systemSeconds)*1000))
	number(t.net, "total-net-bytes", totals.sampled.bytes)
	if t.cpu {
		field("by-cpu-time-us")
		writeHeavyKeys(w, byNanos, 1000)
	}
	if t.net {
		field("by-net-bytes")
		writeHeavyKeys(w, byBytes, 1)
	}
	w.SetMap(at, fields)
	return nil
}

// writeHeavyKeys writes each key and its sum, which is rounded up to whole units.
func writeHeavyKeys(w *resp.Writer, keys []heavyKey, unit int64) {
	w.Array(2 * len(keys))
	for _, key := range keys {
		w.BulkString(key.name)
		w.Int((key.sum + unit - 1) / unit)
	}
}

// HOTKEYS RESET
func hotkeysReset(c *engine.Context) error {
	if err := stateOf(c.Engine).meter.resetTracking(); err != nil {
		return err
	}
	return c.Reply.OK()
}

// hotKeys is INFO hotkeys, which is empty while there are no results.
func (r *report) hotKeys() {
	if t := stateOf(r.e).meter.latestTracker(); t != nil {
		r.bool("hotkeys-tracking-active", t.end.Load() == nil)
		r.int("hotkeys-cmd-cpu-time", time.Duration(t.totals().ownNanos).Milliseconds())
	}
}
