// Package clustertest has only tests: what clients and operators see of a cluster of real processes, one story at a
// time. Start with story_test.go.
package clustertest
