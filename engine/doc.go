// Package engine turns the bytes of clients into commands, finds the shards they
// belong to, runs them there, and puts the replies in order.
//
// A Session is one client. It belongs to a Loop, the goroutine that reads its
// socket; work that ran elsewhere comes back to the loop as a completion. A
// Command is a row of a Family's table (command.go), and everything that is said
// about it anywhere is read from that row.
//
// Start with Session.process in session_feed.go, then dispatch.go and session_suspend.go, then
// loop_burst.go. What a cluster adds begins in cluster_session.go.
//
// # The way of a command
//
//	Session.Feed ─► parse, in one place                                               session_feed.go, session_requests.go
//	dispatch: known? paused? refused? this node's? queued by MULTI?                   dispatch.go, dispatch_gate.go
//	  ├─ has to wait ──────────────► the session is suspended, the command kept       session_suspend.go, session_input.go
//	  └─ is a script ──────────────► a coroutine runs it                              script_task.go
//	burst: commands grouped by shard; a {tag} or the key decides                      loop_burst.go, shard/turn_route.go
//	  ├─ the shard's turn is free ─► take it, run its mailbox, then the group, here   shard/turn.go
//	  ├─ the shard is busy ────────► copy the group into its mailbox, for the holder  loop_batch.go, shard/turn_mailbox.go
//	  ├─ a pipeline over shards ───► in request order, by pipeline_order              loop_order.go
//	  ├─ MGET and its kin ─────────► one turn at a time, then validate                loop_validated.go, shard/turn_reader.go
//	  ├─ several shards ───────────► all turns at once if free, else a transaction    loop_burst.go, loop_crossing.go
//	  └─ takes long ───────────────► the shards' keepers run it                       loop_crossing.go, shard/turn_keeper.go
//	reply: straight into the loop's output, or into its slot of the pipeline          session_pipeline.go, session_replies.go
//
// Every refusal, of a client's command or of a script's, is a row of the table in dispatch_gate.go, and the test of the fast path
// is derived from that table. Every wait is a reason in session_suspend.go, which says who ends it. What only some clients are has
// a type of its own: clusterSession, replicaSession, subscriber, trackingClient. engine_mode.go lists what a cluster, a primary
// or a storage backend changes for all clients.
//
// A multi-shard command holds only its own shards. The next command of a pipeline shares those turns only if it adds no
// shard (runCrossing in loop_burst.go). Package shard says how multi-shard commands are ordered, and when MGET, EXISTS and
// TOUCH run as optimistic reads.
//
// A busy loop groups commands across connections (loop_round.go, netio/round.go). The loop copies the input of a round, and
// parses it when the round is over. The leading single-key commands of all connections form one burst, of about 16
// commands per shard and at most 1,024, so a turn serves many commands even at 64 shards, unless pipelines have to keep
// their order while turns are contended (loop_order.go). The other commands of each
// connection follow in the usual way. There is no such grouping in a cluster, with a storage backend, for users with
// restrictions, or for clients with large replies.
//
// # Scripts
//
// Nobody knows ahead how long a script takes, so a script is a coroutine with a shard.Call of its own (script.go). It
// begins inline like any command. After 1 ms it continues on a goroutine of its own, with the turns that it holds, and
// the loop returns to its sockets (script_longtask.go). script_busy.go says when a script is told to stop. A script that reaches an
// undeclared key on a shard that it does not hold is rolled back, and restarts with all shards. The server remembers
// that the script needs them.
//
// Scripts that a client sends one after the other, and that need the same shards, share a coroutine and a turn until
// one of them takes long (script_task.go). SCRIPT LOAD, FUNCTION LOAD and FUNCTION RESTORE leave their loop in the same
// way as a script, and can be killed (script_longtask.go). Package scripting has what a script sees.
//
// # Memory of clients
//
// Borrowing is documented where it happens. Arguments belong to the read buffer, entries to the arena, and replies to
// the loop. Work that leaves the loop, for a mailbox or for MULTI, copies its arguments first. Only a command beyond 1
// MB owns its arguments: they are received straight into their final memory (session_large.go, resp/collector.go), and whoever
// keeps the command takes them over. session_input.go says how large an input buffer gets, and when it is given up. A loop keeps one
// long buffer for all its clients (session_input.go).
//
// What clients hold counts towards max_memory, beside the dataset. Each session publishes the size of its input, queued
// commands, work that waits for a busy shard or for keys, unread replies and watches (session_memory.go, engine_memory.go).
// session_memory.go chooses which client is evicted. Users and databases can have limits of their own (tenant.go),
// which also bound what their connections hold (tenant_buffers.go).
//
// A slow reader gets backpressure, not a buffer. With outputHoldBytes of replies unread, a session stops taking
// commands until only outputResumeBytes are left. What the client may send meanwhile is bounded too (session_replies.go, session_input.go).
//
// # Connections
//
// A connection can move to another loop between two commands (session_moving.go, netio/gather.go). So only the session's own
// loop may use Session.loop. Other goroutines reach a session by Session.post, which follows the session.
//
// The end of a client's input is not the end of its connection. The session answers what it was sent, and then closes
// (session_feed.go). session_input.go and session_replies.go close connections for limits, and session.go for time-outs.
//
// A tick does not visit idle connections. A session asks for the next tick when it reads or writes, and stays on that
// list while it has unsent output, watches, or a buffer to give up. Idle timeouts come from a heap, whose keys commands
// do not update (session_ticklist.go).
//
// # Messages, keyspace events and invalidations
//
// A published message takes no lock that all publishers share, and is encoded once. The publisher's loop gives the
// message to its own subscribers. It posts the message to each other loop that has subscribers, in one batch with
// everything else that the burst publishes to that loop (pubsub_publish.go). The table of subscribers (pubsub_channels.go,
// pubsub_subscriber.go) is read without a lock, and only once for many messages to one channel (pubsub_channels.go). pubsub_prefixtree.go
// selects the patterns that are tried. A subscriber's output gathers until the end of the loop's round, if that saves
// writes.
//
// A notification of a change leaves when a reply that acknowledges the change would leave. Keyspace events (pubsub_events.go,
// shard/change_event.go) and the invalidations of CLIENT TRACKING (pubsub_tracking.go, pubsub_trackingclient.go) are collected while a unit runs. They are
// given to the loops of their receivers when the unit is recorded, under the same turn. So they arrive in the order of
// the changes, and "always" holds them until the sync.
//
// # With a storage backend
//
// A session prefetches values from disk. It looks ahead at its pipeline, and waits until the values are in memory
// before any of those commands has begun (disk_prefetch.go). So bursts, transactions and scripts know nothing of disks.
//
// Writers wait for room between bursts. A burst ends early when short commands such as SETRANGE or COPY may have
// created large values (disk_prefetch.go).
//
// # On a replica
//
// A replica applies a batch of its primary's stream as one transaction, with a worker per core (apply_batch.go,
// shard/turn_parallel.go). A queue per shard would show readers states that the primary never had. The batch is one unit
// in the AOF, and its keyspace events keep the order of the stream. Short batches are applied unit by unit, each with
// only its own shards. For an Applier no key has expired before the primary says so: shard.Call.Now lies before all
// deadlines, and shard.Call.Clock is the time of day. On a primary, session_replica.go is what the connection of a replica
// sends.
//
// # In a cluster
//
// cluster_locate.go finds the slot of a command, and cluster_admission.go decides whether the command runs here, is redirected, is
// forwarded or waits. A command runs inside a serving epoch of its group, a Tenure (cluster.go); package replicated
// begins and ends those. Package proxy says how commands are forwarded (cluster_forward.go) and scattered over groups
// (cluster_scatter.go). A blocked command goes on in the next tenure, here or at another node (cluster_resume.go).
//
// Replies are held per session, with a ticket of each group that they may have seen (cluster_replies.go). The outbox of netio
// would not do: it belongs to a whole loop, so one group without a majority would hold up all clients of the loop.
//
// A login is provisional until the meta group has confirmed the node's topology, because the users are part of the
// topology. Such a session leaves the fast path, and its commands wait or are refused. The session is closed if its
// user turns out to differ (cluster_login.go, cluster/node/freshness.go).
//
// A script that names no keys is dispatched twice. It runs until its first key, and then again as a command of that
// key's slot (cluster_scripts.go).
//
// # Files
//
// The first word of a file's name is its group:
//
//	engine    the Engine: its modes, limits, memory and shutdown, and what it needs of the server around it
//	command   a Command, the Table of all, and what is read from a row
//	session   one client: its input, its replies, and why it is suspended
//	dispatch  the decision about one command: write stalls, the gate, MULTI, blocking and WAIT
//	loop      running the commands of a round on their shards
//	cluster   admitting, forwarding and scattering commands on a node
//	script    scripts and other long tasks
//	pubsub    messages, keyspace events, tracking and MONITOR
//	acl       users, and what their rules refuse
//	tenant    the limits of users and databases
//	disk      prefetching values from a storage backend, and a full disk
//	apply     the changes of a primary, a leader or a log
//	stats     metrics, the slow log and the sizes of commands
package engine
