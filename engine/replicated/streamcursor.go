package replicated

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"hyperkv/cluster/group"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/internal/xxh3"
)

// positions are by group.
type positions map[int]group.Position

// A cursor is all that a node needs to go on with a stream where another node, or an earlier process, has left it.
type cursor struct {
	// source is streamSource of the topology, and definitions stands for the libraries and indexes that the stream has made.
	source, definitions uint64
	groups              []groupCursor
	// loneSeals has the attempts of moves for which the stream has passed the seal of one group, and not yet that of the other.
	loneSeals []uint64
}

type groupCursor struct {
	at group.Position
	// fence is the last that the stream has passed. Only a sealed one matters.
	fence fence
}

// streamSource changes whenever the logs of a cluster cease to continue those of earlier cursors.
func streamSource(t *topology.Topology) uint64 {
	return xxh3.Hash([]byte(strings.Join(append(t.Lineage(), t.ID, t.FollowedSince()), " ")))
}

// passFence reports whether the stream may pass a fence of a group now, and does so. Slots that have arrived in a group are
// unsealed only behind the seal of their source, since the source's last writes have to come before the target's first.
func (c *cursor) passFence(number int, next fence) bool {
	g := &c.groups[number]
	lone := slices.Index(c.loneSeals, next.Epoch)
	switch {
	case next.Sealed != nil && lone >= 0:
		c.loneSeals = slices.Delete(c.loneSeals, lone, lone+1)
	case next.Sealed != nil:
		c.loneSeals = append(c.loneSeals, next.Epoch)
	case g.fence.Sealed != nil && g.fence.Epoch == next.Epoch && lone >= 0:
		return false
	}
	if g.fence.Sealed != nil && g.fence.Epoch < next.Epoch { // an attempt that has failed before the source's seal leaves no partner
		c.loneSeals = slices.DeleteFunc(c.loneSeals, func(attempt uint64) bool { return attempt == g.fence.Epoch && next.Sealed != nil })
	}
	g.fence = next
	return true
}

const cursorVersion = 1

func (c *cursor) encode() string {
	numbers := append([]uint64{cursorVersion, c.source, c.definitions, uint64(len(c.loneSeals))}, c.loneSeals...)
	for _, g := range c.groups {
		numbers = append(numbers, g.at.Index, g.at.Term, g.at.Opening, g.at.Number)
		if sealed := g.fence.Sealed; sealed == nil {
			numbers = append(numbers, 0)
		} else {
			numbers = append(numbers, g.fence.Epoch, uint64(sealed.First), uint64(sealed.Last))
		}
	}
	var p []byte
	for _, n := range numbers {
		p = binary.AppendUvarint(p, n)
	}
	return base64.RawURLEncoding.EncodeToString(p)
}

var errCursor = errors.New("the cursor is malformed")

func decodeCursor(text string) (c cursor, err error) {
	p, err := base64.RawURLEncoding.DecodeString(text)
	next := func() uint64 {
		n, size := binary.Uvarint(p)
		if size <= 0 {
			p, err = nil, errCursor
			return 0
		}
		p = p[size:]
		return n
	}
	if next() != cursorVersion {
		return c, errCursor
	}
	c.source, c.definitions = next(), next()
	for count := next(); count > 0 && err == nil; count-- {
		c.loneSeals = append(c.loneSeals, next())
	}
	for len(p) > 0 && err == nil {
		g := groupCursor{at: group.Position{Index: next(), Term: next(), Opening: next(), Number: next()}}
		if g.fence.Epoch = next(); g.fence.Epoch != 0 {
			g.fence.Sealed = &slot.Range{First: int(next() % slot.Count), Last: int(next() % slot.Count)}
		}
		c.groups = append(c.groups, g)
	}
	return c, err
}
