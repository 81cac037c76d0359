// Package searchtest is a search without any index, which judges a server's. It makes random documents and queries, reads all keys
// as a client does, and tests each against each query. It shares no code with the server.
//
// Start with Judge in judge.go. documents.go makes the writes, and queries.go the queries.
package searchtest
