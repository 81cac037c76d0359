// Package proxy takes the commands of a node's clients to the leaders of their groups, as a client of these.
//
//	engine.Job ─► by leader ─► a connection from the pool ─► CLUSTER PROXY AS … ─► the errands ─► their replies
//	                 ▲                                                                  │
//	                 └──────────────── those that the node has not run ─────────────────┘
//
// A node that turns an errand away does the same with all behind it, so that none overtakes another. Nothing that
// writes is sent twice unless it is known not to have run.
//
// Start with Run in proxy.go; link.go is one connection.
package proxy
