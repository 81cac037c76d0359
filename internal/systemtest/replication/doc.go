// Package replication has only tests: primaries and replicas that are processes of HyperKV or of Redis, with
// links that break, restarts, failovers and Sentinels.
//
// Start with kit_test.go for the nodes, the proxy that cuts their link and the random traffic, then
// replication_test.go. HYPERKV_TEST_LONG=1 runs more rounds.
package replication
