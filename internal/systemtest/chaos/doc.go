// Package chaos tests clusters of real processes while their network, disks and clocks fail. It has only tests,
// and they run on Linux.
//
//	faults ──► nodes, each in a network namespace ◄── clients ──► histories of keys, transfers of a bank
//
// A run passes if the cluster settles once the faults are over, each history is linearizable, the bank's books
// balance, all replicas agree, each kind of operation has succeeded, and no node has ended or raised an alarm without
// cause. Namespaces need root, ip and nft. Without them the nodes run on loopback, and there are no partitions.
//
// The long form:
//
//	go test ./internal/systemtest/chaos -v -run TestMixedFaults -timeout 0 -parallel 6 -runs 200 -length 1m
//
// A run is named by its seed, which chooses its setup and its faults but not their timing: -seed N -runs 1 tries it
// again. One that fails leaves its logs, data directories and histories in a directory under -keep.
//
// Start with run_test.go. mixed_test.go chooses faults at random, and findings_test.go those that have broken other
// systems. sites_test.go does the like to three sites, and upgrade_test.go to a cluster that is upgraded from the last
// release and rolled back. recover_test.go has a cluster lose its majority for good. firewall_test.go closes single ports, and
// shared_test.go has the histories of users, libraries and settings.
package chaos
