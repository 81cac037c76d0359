package server

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

// A single server answers all of these with an error, by which clients and tools find out what it is.
var cluster = []engine.Command{{
	Name: "CLUSTER", Arity: -2, Group: "cluster",
	Summary: "Inspects and manages the cluster.",
	Since:   "3.0.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{
		changesCluster("ADDSLOTS", -3, slotsManaged, "3.0.0", "O(N) with the number of slots", "slot:integer [slot ...]",
			"Gives slots to the node."),
		changesCluster("ADDSLOTSRANGE", -4, slotsManaged, "7.0.0", "O(N) with the number of slots",
			"start-slot_end-slot(start-slot:integer end-slot:integer) [start-slot end-slot ...]", "Gives ranges of slots to the node."),
		unsteady(changesCluster("BUMPEPOCH", 2, epochsManaged, "3.0.0", "O(1)", "", "Advances the epoch of the cluster's configuration.")),
		ofEveryDatabase(changesCluster("CANCELSLOTMIGRATIONS", 2, managed("a CLUSTER MOVE runs to its end, and another CLUSTER MOVE gives the slots back"), "Valkey 9.0.0", "O(1)", "",
			"Cancels the slot migrations of a Valkey node.")),
		unsteady(governsCluster("COUNT-FAILURE-REPORTS", 3, clusterFailureReports, "3.0.0", "O(N) with the number of reports", "node-id",
			"Answers how many nodes report that a node has failed.")),
		ofSelectedDatabase(looksAtCluster("COUNTKEYSINSLOT", 3, clusterCountKeys, "3.0.0", "O(N) with the number of keys in the shard", "slot:integer", "Answers how many keys a slot has.")),
		changesCluster("DELSLOTS", -3, slotsManaged, "3.0.0", "O(N) with the number of slots", "slot:integer [slot ...]",
			"Makes the node forget who serves slots."),
		changesCluster("DELSLOTSRANGE", -4, slotsManaged, "7.0.0", "O(N) with the number of slots",
			"start-slot_end-slot(start-slot:integer end-slot:integer) [start-slot end-slot ...]",
			"Makes the node forget who serves ranges of slots."),
		changesCluster("FAILOVER", -2, changing(clusterFailover), "3.0.0", "O(1)", "options[FORCE | TAKEOVER]", "Makes the node the leader of all its shard groups, as CLUSTER TRANSFER does."),
		{
			Name: "FLUSHSLOT", Arity: -3, Run: clusterFlushSlot, Applied: applyFlushSlot, Scope: engine.ScopeAll, Slot: flushedSlot, Categories: "keyspace",
			Databases: engine.DatabaseSpec{Every: true},
			Flags:     engine.Write | engine.Admin | engine.NoAsyncLoading | engine.NoScript | engine.NoMulti | engine.Long,
			Summary:   "Deletes the keys of a slot in all databases.",
			Since:     "Valkey 9.0.0", Complexity: "O(N) with the number of keys in the shard",
			Syntax: "slot:integer flush-type[ASYNC | SYNC]",
		},
		changesCluster("FLUSHSLOTS", 2, slotsManaged, "3.0.0", "O(1)", "", "Takes all slots from the node."),
		changesCluster("FORGET", 3, clusterForget, "3.0.0", "O(1)", "node-id", "Removes a node from the cluster, once others have its copies of shards."),
		unsteady(ofSelectedDatabase(looksAtCluster("GETKEYSINSLOT", 4, clusterGetKeys, "3.0.0", "O(N) with the number of keys in the shard", "slot:integer count:integer",
			"Lists keys of a slot."))),
		changesCluster("GETSLOTMIGRATIONS", 2, managed("CLUSTER STATUS shows the CLUSTER MOVE that is under way"), "Valkey 9.0.0", "O(1)", "",
			"Lists the slot migrations of a Valkey node."),
		unsteady(looksAtCluster("INFO", 2, clusterInfo, "3.0.0", "O(1)", "", "Describes the state of the cluster.")),
		looksAtCluster("KEYSLOT", 3, clusterKeySlot, "3.0.0", "O(N) with the length of the key", "key:string", "Answers which slot a key belongs to."),
		unsteady(looksAtCluster("LINKS", 2, clusterLinks, "7.0.0", "O(N) with the number of nodes", "", "Lists the connections between the nodes.")),
		{
			Name: "MEET", Arity: -4, Session: inCluster(managed("start the new node with cluster_join")), Flags: engine.Admin | engine.Stale | engine.NoAsyncLoading,
			Summary: "Introduces a node to the cluster.",
			Since:   "3.0.0", Complexity: "O(1)",
			Syntax:  "ip port:integer [cluster_bus_port:integer]",
			History: []string{"4.0.0: Added the port of the cluster bus."},
		},
		ofEveryDatabase(changesCluster("MIGRATESLOTS", -4, migrationManaged, "Valkey 9.0.0", "O(1)", "arg [arg ...]", "Moves slots from a Valkey node to another one.")),
		changesCluster("MIGRATION", -4, migrationManaged, "8.4.0", "O(1)", "subcommand arg [arg ...]", "Starts, lists or cancels the slot migrations of a Redis node."),
		looksAtCluster("MYID", 2, clusterMyID, "3.0.0", "O(1)", "", "Answers the identifier of the node."),
		unsteady(looksAtCluster("MYSHARDID", 2, clusterMyShardID, "7.2.0", "O(1)", "", "Answers an identifier that a primary shares with its replicas.")),
		unsteady(looksAtCluster("NODES", 2, viewing((*view).describeNodes), "3.0.0", "O(N) with the number of nodes", "", "Describes the nodes, one line for each.")),
		unsteady(governsCluster("REPLICAS", 3, clusterReplicas, "5.0.0", "O(N) with the number of replicas", "node-id", "Describes the replicas of a primary.")),
		changesCluster("REPLICATE", -3, clusterReplicate, "3.0.0", "O(1)", "args(node-id | no-one(NO ONE))", "Makes the node a replica of another one, or of none."),
		{
			Name: "RESET", Arity: -2, Session: inCluster(managed("CLUSTER FORGET removes a node, and one with an empty data_dir joins anew")), Flags: engine.Admin | engine.NoScript | engine.Stale,
			Summary: "Makes the node forget the cluster.",
			Since:   "3.0.0", Complexity: "O(N) with the number of nodes",
			Syntax: "hard_soft[HARD | SOFT]",
		},
		changesCluster("SAVECONFIG", 2, clusterSaveConfig, "3.0.0", "O(1)", "", "Writes what the node knows of the cluster to its file."),
		changesCluster("SET-CONFIG-EPOCH", 3, epochsManaged, "3.0.0", "O(1)", "config-epoch:integer", "Sets the epoch of a new node."),
		changesCluster("SETSLOT", -4, slotsManaged, "3.0.0", "O(1)",
			"slot:integer subcommand(IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE) [TIMEOUT timeout:integer]", "Sets which node serves a slot, or is going to."),
		unsteady(looksAtCluster("SHARDS", 2, viewing((*view).shards), "7.0.0", "O(N) with the number of nodes", "", "Lists the shards of the cluster, with their slots and nodes.")),
		slotStatsCommand,
		{
			Name: "SLAVES", Arity: 3, Session: inCluster(clusterReplicas), Flags: engine.Admin | engine.Stale,
			Tips:    []string{"nondeterministic_output"},
			Summary: "Describes the replicas of a primary.",
			Since:   "3.0.0", Complexity: "O(N) with the number of replicas",
			Syntax:     "node-id",
			Deprecated: "5.0.0", Replacement: "`CLUSTER REPLICAS`",
		}, {
			Name: "SLOTS", Arity: 2, Session: inCluster(viewing((*view).slots)), Flags: engine.Stale,
			Tips:    []string{"nondeterministic_output"},
			Summary: "Lists which nodes serve which slots.",
			Since:   "3.0.0", Complexity: "O(N) with the number of nodes",
			History: []string{
				"4.0.0: Added the identifiers of the nodes.",
				"7.0.0: Added what else is known about their addresses.",
			},
			Deprecated: "7.0.0", Replacement: "`CLUSTER SHARDS`",
		}, {
			Name: "HELP", Arity: 2, Session: inCluster(engine.Help), Flags: engine.Loading | engine.Stale,
			Summary: "Prints the subcommands and what they do.",
			Since:   "5.0.0", Complexity: "O(1)",
		},
		unsteady(changesCluster("SYNCSLOTS", -3, managed("it is internal to the slot migration of Redis and Valkey; CLUSTER MOVE moves slots between shards, and hyperkv import brings the data of another cluster"),
			"8.4.0", "O(1)", "subcommand [arg [arg ...]]", "Carries a slot migration between nodes of Redis or Valkey.")),
		governsCluster("ADMIT", 2, clusterAdmit, "HyperKV 0.1.0", "O(1)", "",
			"Lets the node's copies of shards vote after a loss of power, though a node is missing that may have had more."),
		governsCluster("DRAIN", -3, clusterDrain, "HyperKV 0.1.0", "O(1)", "node [mode(UNDO | FORCE | removal(FORGET FORCE))]", "Moves a node's leaderships and copies of shards to other nodes."),
		governsCluster("MOVE", -4, vetted(2, clusterMove), "HyperKV 0.1.0", "O(1)", "slots shard:integer [FORCE]", "Begins to move a range of slots to a shard."),
		governsCluster("RESHARD", -3, vetted(1, clusterReshard), "HyperKV 0.1.0", "O(1)", "shards:integer [FORCE]",
			"Begins to spread the slots evenly over a number of shards."),
		governsCluster("SET", -4, vetted(2, clusterSet), "HyperKV 0.1.0", "O(1)", "setting(REPLICATION-FACTOR copies:integer | FEATURE-LEVEL mode) [FORCE]",
			"Changes the number of copies of each shard. FEATURE-LEVEL HOLD keeps the cluster at its feature level, until AUTO."),
		unsteady(governsCluster("RECOVER", -5, clusterRecover, "HyperKV 0.1.0", "O(N) with the number of replicas", "mode(DRYRUN | FORCE) [EMPTY] LOST node [node ...]",
			"Plans how the cluster goes on without nodes that had a majority, or begins to. Acknowledged writes may be lost.")),
		unsteady(looksAtCluster("STATUS", 2, clusterStatus, "HyperKV 0.1.0", "O(N) with the number of copies", "", "Describes nodes, groups and copies in JSON.")),
		governsCluster("TRANSFER", -3, vetted(0, clusterTransfer), "HyperKV 0.1.0", "O(1)", "node [group [group ...]]",
			"Makes a node the preferred leader of some or all of its shard groups. AUTO restores automatic placement."),
		{
			Name: "PROXY", Arity: -4, Session: inCluster(clusterProxy), Redact: engine.RedactFrom(2),
			Flags:   engine.NoAuth | engine.NoScript | engine.NoMulti | engine.AllowBusy | engine.SkipMonitor | engine.Stale,
			Summary: "Introduces forwarded commands; sent by other nodes.",
			Since:   "HyperKV 0.1.0", Complexity: "O(1)", Syntax: "word arg [arg ...]",
		},
	},
}, {
	Name: "TRIMSLOTS", Arity: -5, Session: inCluster(trimSlots), Applied: applyTrimSlots, Categories: "keyspace",
	Flags:   engine.Write | engine.Dangerous,
	Summary: "Deletes the keys that a slot migration has left on a Redis node.",
	Since:   "8.4.0", Complexity: "O(1)",
	Syntax: "ranges(RANGES numranges:integer slots(startslot:integer endslot:integer) [startslot endslot ...])",
}, {
	Name: "ASKING", Arity: 1, Session: inCluster(asking), Group: "cluster", Categories: "connection",
	Flags:   engine.Fast,
	Summary: "Announces that the next command follows an ASK redirection.",
	Since:   "3.0.0", Complexity: "O(1)",
}, {
	Name: "READONLY", Arity: 1, Session: readFollowers(true), Group: "cluster", Categories: "connection",
	Flags:   engine.Fast | engine.Loading | engine.Stale,
	Summary: "Allows the connection to read from a replica: in a cluster, or after CLIENT CAPA redirect.",
	Since:   "3.0.0", Complexity: "O(1)",
}, {
	Name: "READWRITE", Arity: 1, Session: readFollowers(false), Group: "cluster", Categories: "connection",
	Flags:   engine.Fast | engine.Loading | engine.Stale,
	Summary: "Ends the READONLY mode of the connection.",
	Since:   "3.0.0", Complexity: "O(1)",
}}

// A clusterBody runs on the loop, or, if it takes a request, beside it.
type clusterBody interface {
	func(*engine.Context) error | func(*request, *resp.Writer) error
}

// A request is a subcommand of CLUSTER that may take long.
type request struct {
	engine   *engine.Engine
	user     *users.User
	database int
	words    []string // behind its name
}

func looksAtCluster[Body clusterBody](name string, arity int, body Body, since, complexity, syntax, summary string) engine.Command {
	c := engine.Command{Name: name, Arity: arity, Flags: engine.Stale, Summary: summary, Since: since, Complexity: complexity, Syntax: syntax}
	switch body := any(body).(type) {
	case func(*engine.Context) error:
		c.Session = inCluster(body)
	case func(*request, *resp.Writer) error:
		c.Start, c.Session = startRequest(body), inCluster(refuseInside)
	}
	return c
}

func governsCluster[Body clusterBody](name string, arity int, body Body, since, complexity, syntax, summary string) engine.Command {
	c := looksAtCluster(name, arity, body, since, complexity, syntax, summary)
	c.Flags |= engine.Admin
	return c
}

func changesCluster[Body clusterBody](name string, arity int, body Body, since, complexity, syntax, summary string) engine.Command {
	c := governsCluster(name, arity, body, since, complexity, syntax, summary)
	c.Flags |= engine.NoAsyncLoading
	return c
}

func unsteady(c engine.Command) engine.Command {
	c.Tips = []string{"nondeterministic_output"}
	return c
}

func ofSelectedDatabase(c engine.Command) engine.Command {
	c.Databases.Selected = true
	return c
}

func ofEveryDatabase(c engine.Command) engine.Command {
	c.Databases.Every = true
	return c
}

func inCluster(body func(*engine.Context) error) func(*engine.Context) error {
	return func(c *engine.Context) error {
		if c.Engine.Cluster() == nil {
			return resp.ErrNoCluster
		}
		return body(c)
	}
}

func startRequest(body func(*request, *resp.Writer) error) func(*engine.Session, *engine.Command, [][]byte) bool {
	return func(s *engine.Session, c *engine.Command, args [][]byte) bool {
		r := &request{engine: s.Engine(), user: s.Account().User(), database: s.DB()}
		for _, arg := range args[2:] {
			r.words = append(r.words, string(arg))
		}
		s.Aside(c, func(w *resp.Writer) error {
			if r.engine.Cluster() == nil {
				return resp.ErrNoCluster
			}
			return body(r, w)
		})
		return true
	}
}

func refuseInside(c *engine.Context) error {
	return resp.Error("ERR CLUSTER " + c.Command.Name + " may take long, and cannot run inside MULTI or a script")
}
