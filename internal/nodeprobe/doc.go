// Package nodeprobe finds out whether a node still answers on any of its ports. Nodes and tools ask that before a recovery
// gives the node up.
//
// The address may have gone to a stranger, so a probe sends no password and trusts nothing that it reads. An open port alone is no
// answer: proxies accept connections for a process that is gone.
package nodeprobe
