package engine

import (
	"slices"

	"hyperkv/internal/invariant"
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
}

// largeBytes is from which size on a command is large.
const largeBytes = inputTrustBytes

// isLarge says that the command under way, of which n bytes wait, is large.
func (s *Session) isLarge(n int) bool {
	return n >= largeBytes && s.parser.Counted() || n >= inputBytes && s.parser.Need() > largeBytes
}

// takeLarge goes on with a large command, and runs it when all of it is there. It says
// how much of data it took, and whether the command has been seen off.
func (s *Session) takeLarge(data []byte) (used int, ran bool) {
	c := s.large
	if !c.Complete() {
		n, err := c.Take(data, s.limits())
		if err != nil {
			s.dropLarge()
			s.protocolError(err)
			return len(data), false
		}
		s.occupy(roomLarge, c.Bytes())
		if s.exceeds(c.Bytes()) {
			return len(data), false
		}
		c.hashKeys(s.engine.Table)
		if used = n; !c.Complete() {
			return used, false
		}
	}
	// It is alone in its burst, so that whoever wants its arguments can have them.
	x := &s.loop.crossing
	s.given, x.known = true, c.hashes
	if s.engine.Shards.Backend() != nil {
		ran = s.dispatchFetched(c.Args(), 1, nil)
	} else {
		ran = s.dispatch(c.Args())
	}
	s.flush()
	kept := !s.given
	s.given, x.known = false, nil
	if ran {
		s.dropLarge()
		if !kept {
			if invariant.Enabled {
				c.spoil()
			}
			c.Reset()
			c.step, c.hashes = 0, c.hashes[:0]
			s.loop.spareLarge.put(c)
		}
	}
	return used, ran
}

// spoil overwrites the arguments that nobody should use any more, so that tests see who does.
func (c *largeCommand) spoil() {
	for _, arg := range c.Args() {
		for i := range arg {
			arg[i] = '!'
		}
	}
}

// beginLarge says that the command under way is a large one.
func (s *Session) beginLarge() {
	s.parser.Reset()
	s.large = s.loop.spareLarge.take()
}

func (s *Session) dropLarge() {
	s.large = nil
	s.occupy(roomLarge, 0)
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

// keepArgs returns the arguments of the command at hand for whoever needs them beyond it.
func (s *Session) keepArgs(args [][]byte) [][]byte {
	if s.given {
		s.given = false
		return args
	}
	return cloneArgs(args)
}
