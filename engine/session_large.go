package engine

import (
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A large command is not gathered in the input buffer, which would have to grow with it:
// its arguments are put where they stay while they arrive, so that each byte is read and
// copied once, however large the command is, and whoever keeps the command for longer
// (MULTI, a busy shard, a client that waits) takes them as they are. The hashes of its keys
// are taken on the way, too, which leaves little to do once the last byte is there.
type largeCommand struct {
	resp.Collector
	// step is how far apart its keys are, from the first argument on; 0 if that is not
	// known. hashes are those of the arguments so far, 0 for what is no key.
	step   int
	hashes []uint64
	// refusal is the reply to a command that is being discarded, because its tenant has no room for it. refused is nil for an
	// unknown command.
	refusal error
	refused *Command
}

// largeBytes is from which size on a command is large.
const largeBytes = inputTrustBytes

// beginLarge makes the incomplete command at hand, of which so many bytes have arrived, a large command if it is one. It
// reports whether it has.
func (in *sessionInput) beginLarge(arrived int) bool {
	if !(arrived >= largeBytes && in.parser.Counted() || arrived >= inputBytes && in.parser.Need() > largeBytes) {
		return false
	}
	in.parser.Reset()
	in.large = in.session.loop.spareLarge.take()
	return true
}

// continueLarge moves the reader's data into the large command, and dispatches the command when it is complete. It reports
// whether the command is done. A large command that has to wait stays where it is.
func (in *sessionInput) continueLarge(r *requestReader) (done bool) {
	s, c := in.session, in.large
	if !c.Complete() {
		n, err := c.Take(r.data[r.used:], in.limits())
		if err != nil {
			in.dropLarge()
			s.replies.protocolError(err)
			return false
		}
		r.used += n
		if c.refusal == nil {
			if c.refusal = in.refuseLarge(); c.refusal != nil && c.Whole() > 0 {
				c.refused = s.engine.Table.Lookup(c.Args()[0])
			}
		}
		if c.refusal != nil {
			return in.discardLarge()
		}
		s.memory.occupy(roomLarge, c.Bytes())
		if in.exceeds(c.Bytes()) {
			return false
		}
		if c.hashKeys(s.engine.Table); !c.Complete() {
			return false
		}
	}
	// It is alone in its burst, so that whoever wants its arguments can have them.
	x, frozen := &s.loop.crossing, s.engine.logKeepsArguments() && c.freeze()
	in.ownsArgs, x.known, r.size = true, c.hashes, c.Bytes()
	done = s.execute(c.Args())
	s.flush()
	taken := !in.ownsArgs
	in.ownsArgs, x.known = false, nil
	if done {
		in.dropLarge()
		if frozen && !taken {
			clear(c.Args()) // the shard's Call still refers to the slice
		} else if !taken {
			if invariant.Enabled {
				c.spoil()
			}
			c.Reset()
			c.step, c.hashes = 0, c.hashes[:0]
			s.loop.spareLarge.put(c)
		}
	}
	return done
}

// discardLarge is continueLarge for a command that is refused. The reply leaves when all of the command has arrived.
func (in *sessionInput) discardLarge() (done bool) {
	s, c := in.session, in.large
	c.Discard()
	c.hashes = nil
	if s.memory.occupy(roomLarge, 0); !c.Complete() {
		return false
	}
	if s.Refuse(c.refused, c.refusal); c.refused != nil && !c.refused.metered {
		s.CloseAfterReply() // the commands behind it rely on the state that it would have set
	}
	s.flush()
	in.dropLarge()
	return true
}

// freeze lets the Raft log share the command's huge arguments instead of copying them, and reports whether there are any.
// The memory of such a command serves no other command.
func (c *largeCommand) freeze() (frozen bool) {
	for _, arg := range c.Args() {
		frozen = longcopy.Freeze(arg) || frozen
	}
	return frozen
}

// spoil overwrites the arguments that nobody should use any more, so that tests see who does.
func (c *largeCommand) spoil() {
	for _, arg := range c.Args() {
		for i := range arg {
			arg[i] = '!'
		}
	}
}

func (in *sessionInput) dropLarge() {
	in.large = nil
	in.session.memory.occupy(roomLarge, 0)
}

// largeCommands are those of a loop that nobody uses any more. They are kept for their memory:
// to touch fresh memory costs more than all else that is done with a large argument.
type largeCommands struct {
	spare []*largeCommand // the one that was used last at the end
	bytes int             // of all of them
	idle  int             // how many, from the first on, nobody has needed since the last tick
}

// room is how much memory there is for the next command.
func (c *largeCommand) room() int { return c.Spare() + 8*cap(c.hashes) }

// spareLargeBytes is how much memory more than one of them may have.
const spareLargeBytes = 64 << 20

// take returns a command to be filled.
func (l *largeCommands) take() *largeCommand {
	last := len(l.spare) - 1
	if last < 0 {
		return new(largeCommand)
	}
	c := l.spare[last]
	l.spare[last] = nil
	l.spare = l.spare[:last]
	l.bytes -= c.room()
	l.idle = min(l.idle, last)
	return c
}

// put keeps a command that was reset.
func (l *largeCommands) put(c *largeCommand) {
	l.spare = append(l.spare, c)
	l.bytes += c.room()
	for l.bytes > spareLargeBytes && len(l.spare) > 1 {
		l.drop(1)
	}
}

// drop gives up the memory of the first n.
func (l *largeCommands) drop(n int) {
	for _, c := range l.spare[:n] {
		l.bytes -= c.room()
	}
	l.spare = slices.Delete(l.spare, 0, n)
	l.idle = max(l.idle-n, 0)
}

// tick gives up what nobody has needed since the last tick.
func (l *largeCommands) tick() {
	l.drop(l.idle)
	l.idle = len(l.spare)
}

// hashKeys hashes the keys that have come since the last time.
func (c *largeCommand) hashKeys(t *Table) {
	args, whole := c.Args(), c.Whole()
	if len(c.hashes) == 0 && whole > 0 {
		c.hashes = append(c.hashes, 0)
		if command := t.Lookup(args[0]); command != nil && len(command.Keys) == 1 {
			if k := &command.Keys[0]; k.First == 1 && k.Last < 0 && k.Keyword == "" && !k.Counted && !k.Unknown {
				c.step = max(k.Step, 1)
			}
		}
	}
	if c.step == 0 {
		return
	}
	for at := len(c.hashes); at < whole; at++ {
		hash := uint64(0)
		if (at-1)%c.step == 0 {
			hash = shard.Hash(args[at])
		}
		c.hashes = append(c.hashes, hash)
	}
}

// keepArgs returns the arguments of the command at hand for whoever needs them beyond its dispatch. It copies them, unless
// the command owns them.
func (in *sessionInput) keepArgs(args [][]byte) [][]byte {
	if in.ownsArgs {
		in.ownsArgs = false
		return args
	}
	return cloneArgs(args)
}
