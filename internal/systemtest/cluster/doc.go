// Package cluster has only tests: what clients and operators see of a cluster of real processes, one story at a
// time. Start with story_test.go. The movein files bring the data of a single server or of Redis into a cluster.
package cluster
