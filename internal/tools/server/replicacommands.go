package server

import (
	"fmt"
	"strings"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
)

// mayLackOf derives replication.Options.MayLack from the command table.
func mayLackOf(table *engine.Table) func(args [][]byte) replication.Dialects {
	byID := make([]replication.Dialects, len(table.All()))
	for _, c := range table.All() {
		byID[c.ID()] = dialectsLacking(c)
	}
	return func(args [][]byte) replication.Dialects {
		c, err := table.Resolve(args)
		if err != nil {
			return replication.Foreign
		}
		return byID[c.ID()]
	}
}

// dialectsLacking returns the dialects whose oldest servers do not know a command. Those are Redis 7.0, Redis 8.0, and Valkey 9.0,
// which knows the effects of Redis 8.0.
func dialectsLacking(c *engine.Command) replication.Dialects {
	var major, minor int
	_, notOfRedis := fmt.Sscanf(c.Since, "%d.%d", &major, &minor)
	newerThan := func(first int) bool { return major > first || major == first && minor > 0 }
	ofModule := strings.Contains(c.FullName(), ".") // its Since is the module's version
	switch {
	case notOfRedis != nil || ofModule || newerThan(8):
		return replication.Foreign
	case newerThan(7):
		return 1 << replication.Plain
	}
	return 0
}
