package connection

import (
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/resp"
)

// CLIENT READLEVEL [LINEARIZABLE | QUORUM | LEADER | STALE [milliseconds]]
func clientReadLevel(c *engine.Context) error {
	if c.Engine.Cluster() == nil {
		return resp.ErrNoCluster
	}
	reading, args := c.Session.Reading(), c.Args[2:]
	if len(args) == 0 {
		return c.Reply.BulkString(engine.ReadLevels[reading.Level])
	}
	level := slices.Index(engine.ReadLevels, strings.ToLower(string(args[0])))
	if level < 0 || len(args) > 2 || len(args) == 2 && engine.ReadLevel(level) != engine.ReadStale {
		return resp.ErrSyntax
	}
	if len(args) == 2 {
		staleness, err := c.Engine.ParseTimeout(args[1])
		if err != nil {
			return err
		}
		reading.Staleness = staleness
	}
	reading.Level = engine.ReadLevel(level)
	return c.Reply.OK()
}
