// Package sitelink carries frames between sites, in their order. They are bytes that mean nothing here.
//
// A connection begins with the handshake of package peer, so both ends know which site they have, and that it has
// the password. From then on each end says something every second, and gives up a connection that is silent.
//
// Start with Conn in conn.go; port.go makes them.
package sitelink
