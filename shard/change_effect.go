package shard

import (
	"bytes"
	"slices"
	"sync/atomic"

	"hyperkv/internal/effect"
	"hyperkv/internal/invariant"
	"hyperkv/internal/longcopy"
)

// EffectSink receives what happened in one atomic unit (a command, a transaction,
// an expiry) on the given shards, whose turns are held. The record is borrowed
// until the sink returns, and the sink must not block.
type EffectSink func(shards []*Shard, effects []effect.Effect)

// effectBuffer collects the effects of one unit. Its arrays are reused.
type effectBuffer struct {
	// named says that the handler of the current command named its effects.
	named bool
	// list is what the unit has done so far; the effects from command on are
	// those of the current command.
	list    []effect.Effect
	command int
	// permanent are the positions in list of the effects that stay if the commands around them are undone: those of
	// expiry. They ascend, and lie before command, where effects do not move.
	permanent []int
	// compacted is how many effects of list CompactUnit has dealt with. kept backs none of them.
	compacted int
	// units is how many units are open, one in the other: the outermost collects the effects
	// of all commands.
	units int
	args  [][]byte // backs the Args of the current command's effects
	kept  keptArgs // and those of the commands before it
	// argsStay says that the arguments of commands are valid until the unit ends, and need no copy.
	argsStay bool
}

// Effect says that this command's effect is the given one, in place of the
// command as it was sent. It may be called several times; the arguments are
// borrowed until the command is settled, right after its handler has returned. A handler whose command depends on the
// time, on chance or on what it found calls it; all others are recorded as sent.
func (c *Call) Effect(args ...[]byte) { c.EffectIn(c.DB.Number, args...) }

// EffectOf is Effect for arguments that come in several lists, one behind the other.
func (c *Call) EffectOf(lists ...[][]byte) {
	b := &c.effects
	if b.named = true; c.set.effects == nil {
		return
	}
	from := len(b.args)
	for _, args := range lists {
		b.args = append(b.args, args...)
	}
	b.list = append(b.list, effect.Effect{Database: c.DB.Number, Args: slices.Clip(b.args[from:])})
}

// SetEffects says who receives what changes from now on, nil for nobody. The call has all
// shards. Meanwhile the set is undivided, so that a crash cannot leave some shards flushed and others not.
func (c *Call) SetEffects(sink EffectSink) {
	invariant.Assert(len(c.shards) == len(c.set.Shards), "the effect sink changes under some turns only")
	c.set.effects, c.set.readsPacked = sink, false
	c.set.order.lock()
	c.set.order.recorded = sink != nil
	c.set.order.mu.Unlock()
}

// Recorded says whether anybody listens to effects: a handler whose effects are much
// work may leave them out otherwise.
func (c *Call) Recorded() bool { return c.set.effects != nil }

// EffectIn is Effect for a change in another database than the selected one.
func (c *Call) EffectIn(database int, args ...[]byte) {
	b := &c.effects
	b.named = true
	if c.set.effects == nil {
		return
	}
	from := len(b.args)
	b.args = append(b.args, args...)
	b.list = append(b.list, effect.Effect{Database: database, Args: b.args[from:len(b.args):len(b.args)]})
}

// BeginUnit makes one unit of all commands until EndUnit: one record of effects, and one
// change of each key to an Observer. Units that are begun inside belong to the outermost.
func (c *Call) BeginUnit() { c.effects.units++ }

// EndUnit hands over what has collected since BeginUnit, tells the observers, and serves
// those who waited for it.
func (c *Call) EndUnit() {
	invariant.Assert(c.effects.units > 0, "a unit ends that was not begun")
	if c.effects.units--; c.effects.units > 0 {
		return
	}
	if c.set.Scribed() {
		c.settleLedgers()
	}
	c.handOver()
	c.tellEvents()
	c.tellObservers()
	c.serveReady()
}

// settleEffects completes the effects of a command that changed something.
func (c *Call) settleEffects() {
	b := &c.effects
	if c.set.Scribed() {
		c.closeLedgers()
	}
	if c.set.effects == nil {
		b.named = false
		return
	}
	asSent := !b.named
	if asSent {
		b.list = append(b.list, effect.Effect{Database: c.DB.Number, Args: c.Args})
	}
	b.named = false
	if b.units == 0 {
		c.handOver()
		return
	}
	if !asSent || !b.argsStay { // the arguments outlive the command that lent them
		for i := b.command; i < len(b.list); i++ {
			b.list[i].Args = b.kept.copy(b.list[i].Args)
		}
	}
	b.command = len(b.list)
	b.args = b.args[:0]
}

// dropEffects forgets the effects of a command that failed.
func (c *Call) dropEffects() {
	b := &c.effects
	b.named = false
	b.list = b.list[:b.command]
	b.args = b.args[:0]
}

// undoEffects forgets the effects of the unit from the position first on, but for the permanent ones.
func (c *Call) undoEffects(first int) {
	b := &c.effects
	end := first
	for _, at := range b.permanent {
		if at >= first {
			b.list[end] = b.list[at]
			end++
		}
	}
	clear(b.list[end:])
	b.list, b.command, b.args, b.permanent = b.list[:end], end, b.args[:0], b.permanent[:0]
}

func (c *Call) handOver() {
	b := &c.effects
	if len(b.list) != 0 {
		c.set.effects(c.shards, b.list)
	}
	b.reset()
}

// reusedItemsMax is the capacity up to which a scratch slice is kept for its next use.
const reusedItemsMax = 1 << 13

// emptied returns a scratch slice for its next use. It keeps neither what the items point to nor the room of one huge use.
func emptied[T any](items []T) []T {
	if cap(items) > reusedItemsMax {
		return nil
	}
	clear(items)
	return items[:0]
}

// reset forgets the effects that were handed over.
func (b *effectBuffer) reset() {
	b.list, b.command, b.compacted, b.args, b.permanent = emptied(b.list), 0, 0, emptied(b.args), b.permanent[:0]
	if len(b.kept.args) > 0 {
		clear(b.kept.args)
		b.kept.reuse()
	}
}

// keptArgs is memory for copies of arguments.
type keptArgs struct {
	args  [][]byte
	bytes []byte
}

// The memory of keptArgs comes in pieces of up to so many arguments and bytes. It keeps the last of them.
const (
	keptArgsMost  = 1 << 11
	keptBytesMost = 32 << 10
)

func (k *keptArgs) copy(args [][]byte) [][]byte {
	if len(k.args)+len(args) > cap(k.args) {
		k.args = make([][]byte, 0, max(len(args), min(2*cap(k.args), keptArgsMost)))
	}
	first := len(k.args)
	for _, arg := range args {
		if len(k.bytes)+len(arg) > cap(k.bytes) {
			if len(arg) > longcopy.ChunkBytes {
				k.args = append(k.args, slices.Clip(longcopy.Keep(arg)))
				continue
			}
			k.bytes = make([]byte, 0, max(len(arg), min(2*cap(k.bytes), keptBytesMost)))
		}
		k.bytes = append(k.bytes, arg...)
		k.args = append(k.args, slices.Clip(k.bytes[len(k.bytes)-len(arg):]))
	}
	return slices.Clip(k.args[first:])
}

// reuse lets the next copies overwrite those so far.
func (k *keptArgs) reuse() {
	if k.args, k.bytes = k.args[:0], k.bytes[:0]; cap(k.args) > keptArgsMost || cap(k.bytes) > keptBytesMost {
		*k = keptArgs{}
	}
}

var (
	effectDelete = []byte("DEL")
	effectUnlink = []byte("UNLINK")
)

// deletion is the command that deletes a key, in the background if that is wished.
func deletion(lazy *atomic.Bool) []byte {
	if lazy.Load() {
		return effectUnlink
	}
	return effectDelete
}

// EffectExpired records that the command has deleted a key because it gave it a deadline
// that had passed.
func (c *Call) EffectExpired(key []byte) { c.Effect(deletion(&c.set.LazyExpiry), key) }

// EffectRemoved records that the command has deleted a key as a consequence of what it was
// asked for.
func (c *Call) EffectRemoved(key []byte) { c.Effect(deletion(&c.set.LazyRemoval), key) }

// emitDelete records that the shard itself removed a key.
func (s *Shard) emitDelete(c *Call, database int, key []byte) {
	if s.set.effects != nil {
		s.emit(c, database, [][]byte{deletion(&s.set.LazyExpiry), key})
	}
}

// emit records what the shard itself did: at once, or, when a transaction met the
// reason for it, at its place in the transaction's record, between the commands
// that are done and the current one.
func (s *Shard) emit(c *Call, database int, args [][]byte) {
	if s.ledger.scribe != nil { // it must not be recorded without what the scribe makes of it
		s.Note(database, args...)
		return
	}
	e := effect.Effect{Database: database, Args: args}
	if c == nil || c.effects.units == 0 {
		s.set.effects(s.set.Shards[s.Index:s.Index+1], []effect.Effect{e})
		return
	}
	for i := 1; i < len(args); i++ {
		args[i] = bytes.Clone(args[i])
	}
	b := &c.effects
	b.list = slices.Insert(b.list, b.command, e)
	if c.undo.call != nil && !s.undoes() { // see apart
		b.permanent = append(b.permanent, b.command)
	}
	b.command++
}

// A unit keeps its effects and its changes until it ends, which takes about 1 KiB for each small key. A unit of very many keys,
// such as the merge of a partition from another site, calls CompactUnit between keys. It then keeps little more than its log record.

const (
	// compactItems is from how many effects or changes on CompactUnit acts.
	compactItems = 1 << 10
	// packedBytesMax bounds what is copied into one packed effect. Longer effects gain little by packing.
	packedBytesMax = compactItems << 10
)

// SetPackedEffects is SetEffects for a sink that reads packed effects, as package internal/effect defines them. Sinks outside this
// module use SetEffects.
func (c *Call) SetPackedEffects(sink EffectSink) {
	c.SetEffects(sink)
	c.set.readsPacked = sink != nil
}

// CompactUnit frees most of the memory that the open unit has taken so far. The effects stay one record, but Observers hear of the
// changes now. The call has one shard, is between two commands, and has not begun an undo.
func (c *Call) CompactUnit() {
	s, b := c.shards[0], &c.effects
	if len(b.list)-b.compacted+len(s.ledger.noted) < compactItems && len(s.unit.changes) < compactItems {
		return
	}
	invariant.Assert(b.units > 0 && len(c.shards) == 1 && c.undo.call == nil, "a unit is compacted that cannot be")
	c.settleLedgers()
	b.compact(c.set.readsPacked)
	s.tellAllButLast()
}

// compact packs the effects since its last call, if that is possible and pays.
func (b *effectBuffer) compact(mayPack bool) {
	if recent := b.list[b.compacted:]; mayPack && len(recent) > 0 && effect.UnitBytes(recent) <= packedBytesMax {
		packed := effect.Pack(recent)
		clear(recent)
		clear(b.kept.args)
		b.list = append(b.list[:b.compacted], packed)
		b.kept.reuse()
	} else {
		b.kept = keptArgs{} // these effects keep their arguments
	}
	b.compacted, b.command, b.permanent = len(b.list), len(b.list), b.permanent[:0]
}

// tellAllButLast calls After for the changes so far, and forgets them. The last change stays, so that the unit has one that is Last.
func (s *Shard) tellAllButLast() {
	u := &s.unit
	if len(u.changes) < 2 {
		return
	}
	s.tellAfterFirst(len(u.changes) - 1)
	last := u.changes[len(u.changes)-1]
	clear(u.changes)
	u.changes, u.names, u.index, last.next = u.changes[:0], u.names[:0], nil, -1
	u.add(last)
	s.indexing.toldChanges = 0
}
