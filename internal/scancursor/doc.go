// Package scancursor converts a SCAN cursor between the long form, in which the server works with it, and the short
// form, which clients get.
//
// Clients keep cursors in doubles, which hold 53 bits, and Lua prints 14 digits, which are 46 bits. The long form has
// fields of fixed width, and so takes 49 to 58 bits from the second shard on:
//
//	62     48 47   45   44    43               17 16     12 11      0
//	┌────────┬───────┬───────┬───────────────────┬─────────┬─────────┐
//	│ shard  │ stamp │ crowd │ place             │ depth   │ tag     │
//	└────────┴───────┴───────┴───────────────────┴─────────┴─────────┘
//
// shard/call_cursor.go explains the shard, engine/cluster_scatter.go the stamp, and shard/keyspace/scan.go the other fields.
//
// The short form keeps as many bits of the place as the depth says, behind a 1 that marks how many they are, and gives
// the shard 2, 4, 6 or 10 bits, as the field width says. So the short form grows by one bit when the keys double:
//
//	                                          17 16   14 13   12 11      0
//	┌───┬───────┬───────┬───────┬───────────────┬───────┬───────┬─────────┐
//	│ 1 │ place │ stamp │ crowd │ shard         │ 1 1 1 │ width │ tag     │
//	└───┴───────┴───────┴───────┴───────────────┴───────┴───────┴─────────┘
//
// The three ones would be a depth of 28 or more, which no long cursor has. So the server accepts both forms: the nodes of
// a cluster send each other the long form.
package scancursor
