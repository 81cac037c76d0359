package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
)

// Source is the server as one, with all of its cluster. It is read as like says, whatever address that has.
func (s *Survey) Source(ctx context.Context, like Sync) (Source, error) {
	if like.Address = s.address; s.own || !s.Clustered() { // each node of a HyperKV sends everything
		return like, s.doubt
	}
	c := &redisCluster{like, s.primaries()}
	return c, c.check(ctx)
}

// Whole is Look and Source, for a reader that must get each key once. A user who may only SYNC cannot ask whether a node is one of a
// HyperKV, which sends all keys of its cluster. Then the snapshot has to show that.
func (s Sync) Whole(ctx context.Context) (Source, error) {
	survey, err := Look(ctx, s.Address)
	switch {
	case replyCode(err) == "NOPERM":
		s.unlessOwn = err
	case err != nil:
		return nil, err
	case survey.silent && (survey.Clustered() || survey.doubt != nil):
		s.unlessOwn = errors.New("it refuses INFO")
	default:
		return survey.Source(ctx, s)
	}
	return s, nil
}

// A redisCluster is its primaries as a Source, one after the other.
type redisCluster struct {
	like      Sync
	primaries []member
}

// check says why keys could be missed.
func (c *redisCluster) check(ctx context.Context) error {
	count := 0
	for _, m := range c.primaries {
		slots, err := SlotsOf(ctx, c.like.Address.at(m.host))
		if err != nil {
			return fmt.Errorf("the primary of slots %v: %w", m.slots[0], err)
		}
		if !slices.Equal(slots, m.slots) {
			return errResharding(m.host)
		}
		for _, r := range slots {
			count += r.Len()
		}
	}
	if count != slot.Count {
		return fmt.Errorf("in the cluster of %s only %d of %d slots have a primary", c.like.Address.Host, count, slot.Count)
	}
	return nil
}

// Copy implements Source.
func (c *redisCluster) Copy(ctx context.Context, t Target) error {
	t = librariesOnce{indexesOnce{t, map[string]bool{}}, map[string]string{}}
	for _, m := range c.primaries {
		primary := c.like
		primary.Address = primary.Address.at(m.host)
		if err := primary.Copy(ctx, t); err != nil {
			return err
		}
	}
	return c.check(ctx)
}

// librariesOnce passes over those that another primary has had.
type librariesOnce struct {
	Target
	seen map[string]string // by name
}

func (l librariesOnce) Library(source []byte) error {
	name, _ := rdb.FunctionName(source)
	switch before, seen := l.seen[name]; {
	case !seen:
		l.seen[name] = string(source)
		return l.Target.Library(source)
	case before != string(source):
		return fmt.Errorf("the primaries have different libraries of functions named %q", name)
	}
	return nil
}
