// Package jsonrdb reads JSON documents from the module values of RDB files, into their packed form.
//
//	ReJSON-RL 0      one item or more for each node
//	ReJSON-RL 2, 3   the text; HyperKV writes version 3
//	ReJSON-RL 4      CBOR, since Redis 8.8
//	HyperJSON 1      a text of more than 512 MiB, in pieces
//
// Start with Read in module.go.
package jsonrdb
