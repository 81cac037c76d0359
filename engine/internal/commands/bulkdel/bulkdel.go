package bulkdel

import (
	"bytes"
	"fmt"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard/object"
)

const (
	familyName = "bulkdel"
	since      = "HyperKV 0.1.0"
	categories = "-bulkdel keyspace"
	syntax     = "pattern [TYPE type] [RATE keys-per-second:integer] [ASYNC]"

	// A job outlasts any transaction or script, and neither could roll the job back.
	startsJob = engine.NoMulti | engine.NoScript | engine.Dangerous
	// An operator must be able to watch and stop a job whatever state the server is in.
	controlsJob = engine.NoScript | engine.Loading | engine.Stale | engine.AllowBusy
)

// Family is the table of all commands of this package.
var Family = engine.Family{Name: familyName, Group: "generic", Attach: newRegistry, Commands: []engine.Command{{
	Name: "BULKDEL", Arity: -2, Categories: "-bulkdel",
	Summary: "Deletes the keys that match a pattern, in slices.",
	Since:   since, Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "MATCH", Arity: -3, Start: start, Flags: startsJob | engine.Write, Categories: categories,
		Summary: "Deletes the matching keys of the database, on all nodes of a cluster.",
		Since:   since, Complexity: "O(N) with the number of keys in the database", Syntax: syntax,
	}, {
		Name: "DRYRUN", Arity: -3, Start: start, Flags: startsJob | engine.Read, Categories: categories,
		Summary: "Counts the keys that BULKDEL MATCH would delete, and names some of them.",
		Since:   since, Complexity: "O(N) with the number of keys in the database", Syntax: syntax,
	}, {
		Name: "STATUS", Arity: 3, Session: status, Flags: controlsJob, Categories: categories,
		Tips:    []string{"nondeterministic_output"},
		Summary: "Reports the progress or the result of a job.",
		Since:   since, Complexity: "O(1)", Syntax: "job-id:string",
	}, {
		Name: "LIST", Arity: 2, Session: list, Flags: controlsJob, Categories: categories,
		Tips:    []string{"nondeterministic_output"},
		Summary: "Reports the running and the recent jobs of this server, the newest first.",
		Since:   since, Complexity: "O(N) with the number of jobs",
	}, {
		Name: "STOP", Arity: 3, Start: stop, Flags: controlsJob | engine.NoMulti, Categories: categories,
		Summary: "Stops a job and reports its result.",
		Since:   since, Complexity: "O(1)", Syntax: "job-id:string",
	}, {
		Name: "HELP", Arity: 2, Session: engine.Help, Flags: engine.Loading | engine.Stale | engine.Immediate, Categories: categories,
		Summary: "Prints the subcommands and what they do.",
		Since:   since, Complexity: "O(1)",
	}},
}}}

// patternBytesMax bounds a pattern, which the report of a job keeps and each slice sends.
const patternBytesMax = 4096

const (
	errRate  resp.Error = "ERR RATE must be a positive number of keys per second"
	errType  resp.Error = "ERR TYPE must be a name that the TYPE command returns, such as string or hash"
	errNoJob resp.Error = "ERR no such job on this server: see BULKDEL LIST, and in a cluster ask the node that started the job"
)

// A request is what BULKDEL MATCH or DRYRUN asks for.
type request struct {
	pattern  []byte
	typeName string // "" for all types
	rate     int64  // keys per second; 0 for no limit
	dryRun   bool
	async    bool
}

// parseRequest copies what the request keeps of args.
func parseRequest(args [][]byte) (r request, err error) {
	if len(args[2]) > patternBytesMax {
		return r, resp.Error(fmt.Sprintf("ERR the pattern is longer than %d bytes", patternBytesMax))
	}
	r.pattern, r.dryRun = bytes.Clone(args[2]), resp.WordIs(args[1], "DRYRUN")
	for i := 3; i < len(args); i++ {
		switch hasValue := i+1 < len(args); {
		case resp.WordIs(args[i], "ASYNC"):
			r.async = true
		case resp.WordIs(args[i], "TYPE") && hasValue && r.typeName == "":
			i++
			kind := object.TypeNamed(args[i])
			if kind == object.None {
				return r, errType
			}
			r.typeName = kind.String()
		case resp.WordIs(args[i], "RATE") && hasValue && r.rate == 0:
			i++
			var ok bool
			if r.rate, ok = resp.ParseInt(args[i]); !ok || r.rate < 1 {
				return r, errRate
			}
		default:
			return r, resp.ErrSyntax
		}
	}
	return r, nil
}

// BULKDEL MATCH pattern [TYPE type] [RATE keys-per-second] [ASYNC]
// BULKDEL DRYRUN pattern [TYPE type] [RATE keys-per-second] [ASYNC]
//
// Without ASYNC the job belongs to the waiting client, and stops when the client disconnects or is unblocked.
func start(s *engine.Session, c *engine.Command, args [][]byte) bool {
	r, err := parseRequest(args)
	var j *job
	if err == nil {
		j, err = registryOf(s.Engine()).start(s, r)
	}
	switch {
	case err != nil:
		s.Refuse(c, err)
	case r.async:
		s.Later(c)(func(w *resp.Writer) error { return w.BulkString(j.id) })
	default:
		j.whenEnded(s.BlockFor(c, j.writeResult, func() { j.stop(errAbandoned) }))
	}
	return true
}

// BULKDEL STATUS job-id
func status(c *engine.Context) error {
	j := registryOf(c.Engine).find(c.Session, c.Args[2])
	if j == nil {
		return errNoJob
	}
	return j.writeReport(c.Reply)
}

// BULKDEL LIST
func list(c *engine.Context) error {
	jobs := registryOf(c.Engine).visibleTo(c.Session)
	c.Reply.Array(len(jobs))
	for _, j := range jobs {
		j.writeReport(c.Reply)
	}
	return nil
}

// BULKDEL STOP job-id
//
// The reply waits for the end of the job, so that its count is final. A job that has ended already is only reported.
func stop(s *engine.Session, c *engine.Command, args [][]byte) bool {
	j := registryOf(s.Engine()).find(s, args[2])
	if j == nil {
		s.Refuse(c, errNoJob)
		return true
	}
	j.stop(stopReason("BULKDEL STOP by user " + s.UserName()))
	answer := s.Later(c)
	j.whenEnded(func() { answer(j.writeReport) })
	return true
}
