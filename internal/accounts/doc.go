// Package accounts divides the memory of a server.
//
// Each byte of the process belongs to one Account. The account's Row says what the bytes count towards, how they are reclaimed,
// and which Shares of max_memory bound them. INFO, the metrics, the server log and docs/reference/memory.md are made from Table.
//
// The promise is Bound. Accounts that count towards max_memory compete for it, and package shard reclaims or refuses at their
// sum. Whatever may lie beyond max_memory has a Share that says so, and those shares add up to no more than Bound leaves.
//
// A feature that needs a part of max_memory declares a Share here, and does not divide the limit itself.
package accounts
