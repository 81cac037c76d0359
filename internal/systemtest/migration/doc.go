// Package migration has only tests: hyperkv import and export between files, data directories and servers
// of HyperKV and Redis, and the commands of docs/migration.md as they are printed.
//
// Start with import_test.go. Moving data into a cluster is tested in package cluster.
package migration
