package merging

import (
	"slices"

	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// What a merge has found is done to the data by ordinary commands. So the log, replicas, keyspace events, WATCH and
// those who wait for a key need not know of sites.

var (
	wordPXAt, wordPExpireAt, wordPersist       = []byte("PXAT"), []byte("PEXPIREAT"), []byte("PERSIST")
	wordHPExpireAt, wordFields                 = []byte("HPEXPIREAT"), []byte("FIELDS")
	wordSAdd, wordSRem, wordZAdd, wordZRem     = []byte("SADD"), []byte("SREM"), []byte("ZADD"), []byte("ZREM")
	wordSPExpireAt, wordSPersist, wordMembers  = []byte("SPEXPIREAT"), []byte("SPERSIST"), []byte("MEMBERS")
	wordLSet                                   = []byte("LSET")
	wordXAdd, wordXDel, wordXSetID, wordXGroup = []byte("XADD"), []byte("XDEL"), []byte("XSETID"), []byte("XGROUP")
	wordCreate, wordDestroy, wordSetID         = []byte("CREATE"), []byte("DESTROY"), []byte("SETID")
	wordMkStream, wordZero                     = []byte("MKSTREAM"), []byte("0")
)

// run runs a command on the key, which is its first argument.
func (k *key) run(name []byte, args ...[]byte) {
	k.command = append(append(k.command[:0], name, k.name), args...)
	k.execute(1)
}

// runOnGroup runs a subcommand of XGROUP.
func (k *key) runOnGroup(subcommand []byte, args ...[]byte) {
	k.command = append(append(k.command[:0], wordXGroup, subcommand, k.name), args...)
	k.execute(2)
}

func (k *key) execute(keyAt int) {
	command, err := k.engine.Table.Resolve(k.command)
	invariant.Assert(err == nil, "a merge needs a command that there is not")
	c := &k.runner
	k.reply.Buf = k.reply.Buf[:0]
	c.Begin(k.database, k.command)
	c.Command, c.FirstKey, c.FirstHash = command.ID(), keyAt, k.reader.FirstHash
	c.Execute(command.Run, clock.TakeStamp())
	if k.ran++; len(k.reply.Buf) > 0 && k.reply.Buf[0] == '-' {
		k.counts.Failures++
		k.log.Error("a change of another site was refused", "command", command.FullName(), "key", shortName(k.name), "reply", string(k.reply.Buf[1:]))
	}
}

// show makes the data what a merge has found, and says whether that is something else. wiped says that the data has
// members which are gone, and of which there are no changes.
func (k *key) show(text *change, was, is object.Type, wiped bool, deadline int64) (changed bool) {
	ran := k.ran
	if was == object.List && (wiped || is != was) {
		k.drop(positionsTable)
	}
	if was != object.None && is != object.String && (wiped || is != was || k.lowersLastID()) {
		k.run(wordDel)
		for i := range k.changes {
			k.changes[i].was = ledger.Value{}
		}
	}
	switch is {
	case object.String:
		k.showText(text, deadline)
	case object.Hash, object.Set, object.ZSet:
		k.showMembers(is)
	case object.List:
		k.showList()
	case object.Stream:
		k.showStream()
	}
	switch e := k.entry(); {
	case !e.Exists() || e.Deadline() == deadline:
	case deadline == 0:
		k.run(wordPersist)
	default:
		k.run(wordPExpireAt, k.number(deadline))
	}
	return k.ran != ran
}

func (k *key) showText(text *change, deadline int64) {
	switch {
	case text.is.Equal(text.was):
	case deadline == 0:
		k.run(wordSet, text.is.Bytes)
	default:
		k.run(wordSet, text.is.Bytes, wordPXAt, k.number(deadline))
	}
}

// differs says that the data is to show something else of a member of a kind.
func (c *change) differs(kind byte) bool { return c.name[0] == kind && !c.is.Equal(c.was) }

// runEach runs a command with what add appends for each change, in as few parts as may be.
func (k *key) runEach(name []byte, add func(args [][]byte, c *change) [][]byte) {
	for some := range slices.Chunk(k.changes, batchMembers) {
		k.command = append(k.command[:0], name, k.name)
		for i := range some {
			k.command = add(k.command, &some[i])
		}
		if len(k.command) > 2 {
			k.execute(1)
		}
	}
}

var memberWords = [...]struct{ add, remove []byte }{
	object.Hash: {wordHSet, wordHDel}, object.Set: {wordSAdd, wordSRem}, object.ZSet: {wordZAdd, wordZRem},
}

// showMembers adds before it removes, so that the key does not go in between.
func (k *key) showMembers(t object.Type) {
	kind := typeKinds[t]
	k.runEach(memberWords[t].add, func(args [][]byte, c *change) [][]byte {
		switch {
		case !c.differs(kind) || !c.is.Exists:
			return args
		case t == object.Hash:
			return append(args, c.name[1:], c.is.Bytes)
		case t == object.ZSet:
			return append(args, c.is.Bytes, c.name[1:])
		}
		return append(args, c.name[1:])
	})
	for i := range k.changes {
		switch c := &k.changes[i]; {
		case c.is.Deadline|c.was.Deadline == 0 || !c.differs(kind) || !c.is.Exists:
		case t == object.Hash && c.is.Deadline != 0:
			k.run(wordHPExpireAt, k.number(c.is.Deadline), wordFields, wordOne, c.name[1:])
		case t == object.Set && c.is.Deadline != 0:
			k.run(wordSPExpireAt, k.number(c.is.Deadline), wordMembers, wordOne, c.name[1:])
		case t == object.Set:
			k.run(wordSPersist, wordMembers, wordOne, c.name[1:])
		}
	}
	k.runEach(memberWords[t].remove, func(args [][]byte, c *change) [][]byte {
		if c.differs(kind) && !c.is.Exists {
			return append(args, c.name[1:])
		}
		return args
	})
}
