// Package proxy forwards the commands of a node's clients to the leaders of their groups.
//
// A node forwards as an ordinary client of the leader. So WATCH, blocking commands, users and limits work at the leader
// as for any client, and Raft's messages never wait behind forwarded commands. A command over the whole keyspace is
// scattered in the same way, group by group, also to the node itself. The engine's side is in engine/cluster_forward.go and
// engine/cluster_scatter.go. A forwarded command is an engine.Errand.
//
//	engine.Job ─► by leader ─► a connection from the pool ─► CLUSTER PROXY AS … ─► the errands ─► their replies
//	                 ▲                                                                  │
//	                 └──────────────── those that the node has not run ─────────────────┘
//
// A node that refuses a forwarded command also refuses all commands behind it, so that no command overtakes another. A
// write is never sent twice unless it is known not to have run. A blocked command follows its group from leader to
// leader (wait.go).
//
// Start with Run in proxy.go; link.go is one connection, and queue.go combines the pipelines of many clients.
package proxy
