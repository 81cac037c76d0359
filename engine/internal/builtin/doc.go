// Package builtin names the modules of Redis whose commands HyperKV has built in. Clients look for these names in MODULE LIST,
// HELLO and INFO before they send such commands.
//
// A family names its module in engine.Family.Module. Start with Reply in builtin.go.
package builtin
