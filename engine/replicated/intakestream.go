package replicated

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/effect"
	"hyperkv/resp"
)

// Apply adds commands of a primary. Each group takes its part of them as one, unless one has to read the keys of
// several groups. Deliver has to follow.
func (in *Intake) Apply(ctx context.Context, changes []effect.Effect) error {
	for _, change := range changes {
		if err := in.route(ctx, change); errors.As(err, new(unfit)) {
			in.leftOut = append(in.leftOut, fmt.Errorf("%.64q: %w", change.Args[:min(2, len(change.Args))], err))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// unfit is why a command is left out, while the others go on.
type unfit struct{ error }

func (in *Intake) route(ctx context.Context, change effect.Effect) error {
	e, args := in.d.engine, change.Args
	c := e.Table.Lookup(indexes.CommandName(args[0]))
	if c != nil && len(c.Subcommands) > 0 && c.Name != "FUNCTION" && c.Name != "SCRIPT" && len(args) > 1 {
		c = c.Subcommand(args[1]) // such as XGROUP CREATE
	}
	switch {
	case c == nil:
		return unfit{errors.New("unknown command")}
	case c.Name == "FUNCTION":
		in.addFunctionCommand(args[1:]...)
	case c.Name == "SCRIPT":
	case c.Arity > 0 && len(args) != c.Arity || len(args) < -c.Arity:
		return unfit{resp.ErrSyntax}
	case c.Shares != nil && indexes.IsCommand([]byte(c.Name)):
		if databases := in.d.o.Config.Databases; change.Database < 0 || change.Database >= databases {
			return unfit{resp.ErrDBIndex}
		}
		in.addIndexCommand(change.Database, args)
	case c.Name == "PUBLISH":
		in.messages = append(in.messages, published{engine.PlainChannel, slices.Clone(args[1]), slices.Clone(args[2])})
	case c.Name == "SPUBLISH":
		in.messages = append(in.messages, published{engine.ShardChannel, slices.Clone(args[1]), slices.Clone(args[2])})
	case c.Applied != nil:
		return unfit{errors.New("a cluster does not delete whole slots for its primary")}
	case c.Run == nil:
		return unfit{engine.ErrNotApplied}
	case c.Scope == engine.ScopeKeys:
		in.noteLevel(c, args)
		return in.routeByKeys(ctx, c, change)
	case in.right.Whole():
		if in.addToAll(change.Database, args...); c.Name == "FLUSHALL" || c.Name == "FLUSHDB" {
			in.addShared(change.Database, args[:1]) // which drops search indexes
		}
	case c.Name == "FLUSHALL":
		return in.purge(ctx, 0, in.d.o.Config.Databases)
	case c.Name == "FLUSHDB":
		return in.purge(ctx, change.Database, change.Database+1)
	default:
		return unfit{errors.New("it concerns the slots of other primaries")}
	}
	return nil
}

func (in *Intake) addToAll(database int, args ...[]byte) {
	for group := range in.parcels {
		in.add(group, database, args...)
	}
}

// purge empties the Intake's slots in some databases.
func (in *Intake) purge(ctx context.Context, first, end int) error {
	if err := in.Deliver(ctx); err != nil {
		return err
	}
	for database := first; database < end; database++ {
		in.addToAll(database)
	}
	_, err := in.send(ctx, deedPurge)
	return err
}

func (in *Intake) routeByKeys(ctx context.Context, c *engine.Command, change effect.Effect) error {
	args := change.Args
	keys, _ := c.KeyPositions(args)
	if len(keys) == 0 {
		return unfit{engine.ErrNotApplied}
	}
	group, together := in.groupOf(args[keys[0]]), true
	for _, at := range keys {
		if err := in.admits(change.Database, args[at]); err != nil {
			return unfit{err}
		}
		together = together && in.groupOf(args[at]) == group
	}
	switch {
	case c.Name == "SORT" && in.layout.Partitioned && hasPatterns(args):
		return unfit{errors.New("its patterns need cluster_allow_cross_slot")}
	case together:
		in.add(group, change.Database, args...)
	case c.Name == "DEL" || c.Name == "UNLINK":
		for _, key := range args[1:] {
			in.add(in.groupOf(key), change.Database, args[0], key)
		}
	case c.Name == "MSET" || c.Name == "MSETNX": // which a primary only sends if it has set them
		for pair := range slices.Chunk(args[1:], 2) {
			in.add(in.groupOf(pair[0]), change.Database, append([][]byte{[]byte("MSET")}, pair...)...)
		}
	default:
		return in.cross(ctx, change, placesOf(c, change, keys))
	}
	return nil
}

func hasPatterns(args [][]byte) bool {
	for i := 2; i+1 < len(args); i++ {
		if (resp.WordIs(args[i], "BY") || resp.WordIs(args[i], "GET")) && slices.Contains(args[i+1], '*') {
			return true
		}
	}
	return false
}

// published is a message of the primary. It waits for the writes of which it may tell.
type published struct {
	kind          engine.ChannelKind
	channel, text []byte
}

func (in *Intake) publish() {
	for _, m := range in.messages {
		in.d.engine.Publish(m.kind, m.channel, m.text)
		in.d.Publish(m.kind, m.channel, m.text)
	}
	in.messages = nil
}
