package server

import (
	"hyperkv/engine"
	"hyperkv/resp"
)

const commandlogTypes = "type(SLOW | LARGE-REQUEST | LARGE-REPLY)"

// COMMANDLOG reads three logs. The log of type SLOW is that of SLOWLOG.
var commandlog = engine.Command{
	Name: "COMMANDLOG", Arity: -2,
	Summary: "Shows which commands took long, or had large requests or replies.",
	Since:   "Valkey 8.1.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "GET", Arity: 4, Session: commandlogGet, Databases: engine.DatabaseSpec{Every: true},
		Flags:   engine.Admin | engine.Loading | engine.Stale,
		Tips:    []string{"request_policy:all_nodes", "nondeterministic_output"},
		Summary: "Answers entries of one log, the latest first.",
		Since:   "Valkey 8.1.0", Complexity: "O(N) with the number of entries",
		Syntax: "count:integer " + commandlogTypes,
	}, {
		Name: "LEN", Arity: 3, Session: commandlogLen,
		Flags:   engine.Admin | engine.Loading | engine.Stale,
		Tips:    []string{"request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"},
		Summary: "Answers how many entries one log has.",
		Since:   "Valkey 8.1.0", Complexity: "O(1)",
		Syntax: commandlogTypes,
	}, {
		Name: "RESET", Arity: 3, Session: commandlogReset,
		Flags:   engine.Admin | engine.Loading | engine.Stale,
		Tips:    everyNode,
		Summary: "Empties one log.",
		Since:   "Valkey 8.1.0", Complexity: "O(N) with the number of entries",
		Syntax: commandlogTypes,
	}, helpRow("", "Valkey 8.1.0")},
}

// namedLog returns the log that the last argument names.
func namedLog(c *engine.Context) (*engine.Slowlog, error) {
	switch name := c.Args[len(c.Args)-1]; {
	case resp.WordIs(name, "SLOW"):
		return &c.Engine.Slowlog, nil
	case resp.WordIs(name, "LARGE-REQUEST"):
		return &c.Engine.LargeRequests, nil
	case resp.WordIs(name, "LARGE-REPLY"):
		return &c.Engine.LargeReplies, nil
	}
	return nil, resp.Error("ERR type should be one of the following: slow, large-request, large-reply")
}

// COMMANDLOG GET count type
//
// A count of -1 stands for all.
func commandlogGet(c *engine.Context) error {
	count, ok := resp.ParseInt(c.Args[2])
	if !ok || count < -1 {
		return errLogCount
	}
	log, err := namedLog(c)
	if err != nil {
		return err
	}
	return replyLogEntries(c, log, count)
}

// COMMANDLOG LEN type
func commandlogLen(c *engine.Context) error {
	log, err := namedLog(c)
	if err != nil {
		return err
	}
	return c.Reply.Int(int64(log.Len()))
}

// COMMANDLOG RESET type
func commandlogReset(c *engine.Context) error {
	log, err := namedLog(c)
	if err != nil {
		return err
	}
	log.Reset()
	return c.Reply.OK()
}
