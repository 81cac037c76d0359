package keys

import (
	"bytes"
	"fmt"
	"strconv"

	"hyperkv/engine"
	"hyperkv/internal/glob"
	"hyperkv/internal/slot"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// CLUSTERSCAN walks the slots of a cluster in ascending order, one range at a time. A range is the slots in a row that one shard
// owns. Keys are not indexed by slot, so each range takes one scan of its shard.
//
// The cursor is routed like a key, by clients and by nodes, so each call runs at the leader of its range:
//
//	3.4095-{1x9}-8589934592
//	│  │     │    └ the cursor of the shard's database
//	│  │     └ a hash tag of the first slot of the range
//	└──┴ the shard and the last slot, as they were when the scan of the range began; "0" before that
//
// If slots have moved, so that the shard or the last slot differs, the scan of the range begins again. A key that exists all
// the time is therefore returned at least once.
var clusterScanning = []engine.Command{{
	Name: "CLUSTERSCAN", Arity: -2, Run: clusterScan, Group: "cluster",
	Keys: engine.OneKey("not_key"), Flags: engine.Read | engine.Shallow,
	Tips:    []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
	Summary: "Names the keys of a whole cluster or of one slot, a few with each call.",
	Since:   "Valkey 9.1.0", Complexity: "O(1) per call, O(N) for all N keys",
	Syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot:integer]",
}}

const (
	// clusterScanGroupsMax bounds the groups of keys that one call visits, because the call blocks its shard. At the bound the call
	// returns fewer keys than COUNT.
	clusterScanGroupsMax = 256
	// anySlot is the slot of a scan that is not limited to one.
	anySlot = -1

	errClusterCursor resp.Error = "ERR Invalid cursor"
	errCursorSlot    resp.Error = "ERR Cursor slot mismatch with SLOT argument"
	errSlotTwice     resp.Error = "ERR SLOT option can only be specified once"
)

// A clusterCursor is a position of CLUSTERSCAN.
type clusterCursor struct {
	fingerprint string // of the range
	first       int    // slot
	inner       uint64
}

// rangeStart is the cursor at the beginning of the range that starts with a slot.
func rangeStart(first int) clusterCursor { return clusterCursor{fingerprint: "0", first: first} }

func (c clusterCursor) String() string {
	return c.fingerprint + "-{" + slot.TagFor(c.first) + "}-" + strconv.FormatUint(c.inner, 10)
}

func parseClusterCursor(text []byte) (c clusterCursor, ok bool) {
	fingerprint, rest, _ := bytes.Cut(text, []byte("-{"))
	tag, number, _ := bytes.Cut(rest, []byte("}-"))
	inner, ok := shard.ParseCursor(number)
	if !ok || len(tag) == 0 {
		return c, false
	}
	_, inner = shard.DecodeCursor(inner) // a database's cursor has no higher bits
	return clusterCursor{fingerprint: string(fingerprint), first: slot.Of(text), inner: inner}, true
}

// clusterScanOptions is what a CLUSTERSCAN asks for.
type clusterScanOptions struct {
	scanOptions
	slot int // of the option SLOT, or anySlot
}

func parseClusterScanOptions(args [][]byte) (o clusterScanOptions, err error) {
	o.slot = anySlot
	o.ScanOptions, err = shard.ParseScan(args, func(args [][]byte) (used int, err error) {
		switch {
		case len(args) == 1:
			return 0, nil
		case resp.WordIs(args[0], "TYPE"):
			if o.typed, o.kind = true, object.TypeNamed(args[1]); o.kind == object.None {
				return 0, resp.Error(fmt.Sprintf("ERR unknown type name '%.128s'", args[1]))
			}
		case resp.WordIs(args[0], "SLOT"):
			if o.slot != anySlot {
				return 0, errSlotTwice
			}
			at, ok := resp.ParseInt(args[1])
			if !ok || at < 0 || at >= slot.Count {
				return 0, resp.ErrSlotRange
			}
			o.slot = int(at)
		default:
			return 0, nil
		}
		return 2, nil
	})
	return o, err
}

// wantedSlots are the slots that SLOT and a hash tag in the pattern leave. The range is not valid if the two disagree.
func (o *clusterScanOptions) wantedSlots() slot.Range {
	wanted := slot.Range{First: 0, Last: slot.Count - 1}
	if o.slot != anySlot {
		wanted = slot.Range{First: o.slot, Last: o.slot}
	}
	if prefix := []byte(glob.LiteralPrefix(string(o.Pattern()))); slot.Tag(prefix) != nil {
		at := slot.Of(prefix)
		wanted = slot.Range{First: max(wanted.First, at), Last: min(wanted.Last, at)}
	}
	return wanted
}

// CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]
//
// The first call returns no keys, only a cursor that leads to the first slot.
func clusterScan(c *shard.Call) error {
	if !c.Set().Router.Clustered() {
		return resp.ErrNoCluster
	}
	o, err := parseClusterScanOptions(c.Args[2:])
	if err != nil {
		return err
	}
	o.viewer = viewerOf(c)
	wanted := o.wantedSlots()
	if string(c.Args[1]) == "0" {
		return replyClusterScan(c, rangeStart(wanted.First), wanted, nil)
	}
	cursor, ok := parseClusterCursor(c.Args[1])
	switch {
	case !ok:
		return errClusterCursor
	case o.slot != anySlot && cursor.first != o.slot:
		return errCursorSlot
	case !wanted.Has(cursor.first):
		return replyClusterScan(c, rangeStart(max(cursor.first, wanted.First)), wanted, nil)
	}
	next, keys := scanRange(c, cursor, wanted, &o.scanOptions)
	return replyClusterScan(c, next, wanted, keys)
}

// scanRange continues the scan of a cursor's range. The keys are borrowed.
func scanRange(c *shard.Call, cursor clusterCursor, wanted slot.Range, o *scanOptions) (next clusterCursor, keys [][]byte) {
	owners := &c.Set().Router.Layout().Slots
	owner, slots := owners[cursor.first], slot.Range{First: cursor.first, Last: cursor.first}
	for slots.Last < wanted.Last && owners[slots.Last+1] == owner {
		slots.Last++
	}
	if fingerprint := strconv.Itoa(int(owner)) + "." + strconv.Itoa(slots.Last); cursor.fingerprint != fingerprint {
		cursor.fingerprint, cursor.inner = fingerprint, 0
	}
	seen, keyBytes := 0, 0
	visit := func(e keyspace.Entry, expired bool) {
		if expired || !slots.Has(slot.Of(e.Key())) {
			return
		}
		if seen++; o.wants(e) {
			keys, keyBytes = append(keys, e.Key()), keyBytes+len(e.Key())
		}
	}
	for groups := 0; groups < clusterScanGroupsMax && seen < o.Count && keyBytes < scanPageBytes; groups++ {
		if cursor.inner = c.DB.ScanAll(c.Set().Shards[owner], cursor.inner, visit); cursor.inner == 0 {
			return rangeStart(slots.Last + 1), keys
		}
	}
	return cursor, keys
}

// replyClusterScan answers a page. The scan is over when the next cursor lies behind the wanted slots.
func replyClusterScan(c *shard.Call, next clusterCursor, wanted slot.Range, keys [][]byte) error {
	c.Reply.Array(2)
	if wanted.Has(next.first) {
		c.Reply.BulkString(next.String())
	} else {
		c.Reply.BulkString("0")
	}
	return c.Reply.Bulks(keys...)
}
