package merging

import (
	"bytes"
	"fmt"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/internal/invariant"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// What a merge has found is done to the data by ordinary commands, which each type chooses: see datatype.Members.

var wordPExpireAt, wordPersist = []byte("PEXPIREAT"), []byte("PERSIST")

// execute runs a command whose only key is this one, at the given position.
func (k *key) execute(args [][]byte, keyAt int) { k.executeWith(args, keyAt, nil) }

// executeWith is execute with another handler than the command's, unless that is nil.
func (k *key) executeWith(args [][]byte, keyAt int, handler shard.Handler) {
	command, err := k.engine.Table.Resolve(args)
	invariant.Assert(err == nil, "a merge needs a command that there is not")
	c := &k.runner
	k.reply.Buf = k.reply.Buf[:0]
	c.Begin(k.database, args)
	c.Command, c.FirstKey, c.FirstHash = command.ID(), keyAt, k.reader.FirstHash
	if handler == nil {
		handler = command.Run
	}
	if m := &k.engine.Monitors; k.merging && m.Watching() {
		m.ShowReplicated(fmt.Sprint("site:", k.sender), effect.Effect{Database: k.database, Args: args})
	}
	if c.Execute(handler, clock.TakeStamp()); k.shard.MayUndo() {
		c.RaiseReadFailure()
	}
	if k.ran++; len(k.reply.Buf) > 0 && k.reply.Buf[0] == '-' {
		k.counts.Failures++
		k.log.Error("a change of another site was refused", "command", command.FullName(), "key", shortName(k.name), "reply", string(k.reply.Buf[1:]))
	}
}

// show makes the data what a merge has found, and says whether that is something else. wiped says that the data has
// members which are gone, and of which there are no changes.
func (k *key) show(text *change, was, is object.Type, wiped bool, deadline int64) (changed bool) {
	ran := k.ran
	if was != object.None && (wiped || is != was) && datatype.Of(was).Members.Positioned {
		k.drop(positionsTable)
	}
	if was != object.None && is != object.String && (wiped || is != was || k.lowersMonotonic(was)) {
		k.merger.Run(wordDel)
		for i := range k.changes {
			k.changes[i].was = ledger.Value{}
		}
	}
	if k.journal.isDue {
		k.showJournal(is)
	} else if is != object.None {
		datatype.Of(is).Members.Apply(&k.merger, k.differences(text, is, deadline))
	}
	switch e := k.entry(); {
	case !e.Exists() || e.Deadline() == deadline:
	case deadline == 0:
		k.merger.Run(wordPersist)
	default:
		k.merger.Run(wordPExpireAt, k.number(deadline))
	}
	return k.ran != ran
}

// differences returns the changes that a value of a type needs, borrowed until the next call.
func (k *key) differences(text *change, t object.Type, deadline int64) []datatype.Change {
	k.differing = k.differing[:0]
	if t == object.String {
		if !text.is.Equal(text.was) {
			k.differing = append(k.differing, datatype.Change{Was: text.was, Is: text.is})
			k.differing[0].Is.Deadline = deadline
		}
		return k.differing
	}
	for i := range k.changes {
		if c := &k.changes[i]; kindOf(c.name).Type().ID == t && !c.is.Equal(c.was) {
			k.differing = append(k.differing, datatype.Change{Name: c.name, Was: c.was, Is: c.is})
		}
	}
	return k.differing
}

// lowersMonotonic reports whether the merge lowers or removes a member of the key's present type that commands can
// only raise, such as the last ID of a stream. The key then has to be rebuilt.
func (k *key) lowersMonotonic(was object.Type) bool {
	if was == object.None {
		return false
	}
	kinds := datatype.Of(was).Members.Kinds
	for i := range kinds {
		if !kinds[i].Monotonic {
			continue
		}
		first, _ := slices.BinarySearchFunc(k.changes, kinds[i].Tag, func(c change, tag byte) int { return int(c.name[0]) - int(tag) })
		for j := first; j < len(k.changes) && k.changes[j].name[0] == kinds[i].Tag; j++ {
			if c := &k.changes[j]; bytes.Compare(c.is.Bytes, c.was.Bytes) < 0 {
				return true
			}
		}
	}
	return false
}
