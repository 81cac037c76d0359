package engine

import (
	"math"
	"slices"
	"strings"

	"hyperkv/shard"
)

// With a storage backend, a session checks for room once per look-ahead (diskprefetch.go). That is enough for commands
// that store about as much as they bring. But SETRANGE, COPY and their kin make large values of a few bytes, so the
// session adds up what such commands may store:
//
//  1. A command with Command.ValueBytes counts that much, one that stores what it reads from other keys counts as
//     more than any bound, and a script counts what it has added.
//  2. When the sum passes Set.UncheckedBytesMax, the burst ends.
//  3. The next command waits until those before it have run, and then for a checkpoint if memory is crowded.

// growth is a session's sum. Owned by its loop.
type growth struct {
	bytes int64
	// checkDue reports whether bytes has passed the bound.
	checkDue bool
	// lastHash and lastBytes are the key of the last command and the size that its value has reached, if that command
	// had ValueBytes. So a run of SETBIT on one large bitmap counts once.
	lastHash  uint64
	lastBytes int64
}

// unknownBytes is more than any bound, and can still be added to.
const unknownBytes = math.MaxInt32

// storesFromKeys reports whether a command may store what it reads from other keys, as COPY and SUNIONSTORE do.
func storesFromKeys(c *Command) bool {
	return c.Is(DenyOOM) && slices.ContainsFunc(c.Keys, func(k KeySpec) bool { return strings.HasPrefix(k.Access, "RO") })
}

// estimate returns how much a command may store beyond its arguments. It is called for each command, in their order.
func (g *growth) estimate(t *Table, args [][]byte) int64 {
	lastBytes := g.lastBytes
	g.lastBytes = 0
	switch c := t.Lookup(args[0]); {
	case c == nil || !fits(c, len(args)):
		return 0
	case c.storesFromKeys:
		return unknownBytes
	case c.ValueBytes != nil:
		if hash := shard.Hash(args[c.simpleKey]); hash != g.lastHash {
			g.lastHash, lastBytes = hash, 0
		}
		g.lastBytes = max(lastBytes, min(c.ValueBytes(args), unknownBytes))
		return g.lastBytes - lastBytes
	}
	return 0
}

// add counts bytes that were stored, or are about to be.
func (g *growth) add(set *shard.Set, bytes int64) {
	if bytes <= 0 {
		return
	}
	if most := set.UncheckedBytesMax(); most > 0 {
		g.bytes += bytes
		g.checkDue = g.bytes > most
	}
}
