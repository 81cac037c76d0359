// Package peer carries requests between the nodes of a cluster, and their answers. Both are bytes that mean
// nothing here.
//
//	Network.Call ─► link to the node, for bulk or for the rest ─► wire ═══► Network.Serve ─► Options.Handle
//
// A node has two connections to each node that it calls, whatever the number of groups, so that a heartbeat never
// waits behind a snapshot. Calls share them, and those that come together share a write. A connection is used
// once both ends know whom they have, of which cluster, and that the other has the password. It is encrypted if
// the listener and the dialer that are handed in do that. While the connection for bulk cannot be made, all calls
// share the other one.
//
// Start with Network in network.go. The first messages are in handshake.go, all others in wire.go. newcomers.go has
// what protects a port without a password.
package peer
