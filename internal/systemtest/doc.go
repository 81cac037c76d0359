// Package systemtest has the helpers that tests of whole hyperkv processes share. The tests are in the
// packages below it, and reach a server as clients and operators do: by its socket, its files, signals
// and the command line.
//
//	durability            the AOF, snapshots, crashes, failing disks, check, backup and restore
//	replication           primaries and replicas of HyperKV and Redis, failover, Sentinel
//	cluster               nodes, their clients and operators, moving data into a cluster, its backup
//	sites                 active-active replication
//	storage               servers with a storage backend
//	limits                what a server may run out of, in each mode
//	migration             import and export
//	process               signals, sockets, memory and INFO of one server
//	released              the transcripts, Python tests and examples of earlier releases
//	packaging             each way to install; packaging/container has the image, manifests and chart
//	guest                 the package, the image and the chart under real systemd, Docker and Kubernetes
//	chaos                 clusters and sites under partitions, crashes and failing disks
//
// Tests of flags, help texts, exit codes and generated pages are in cmd/hyperkv, which uses these
// helpers too.
//
// Every process is started by testkit.StartProcess. This package only names usual flags (servers.go) and
// outcomes (tools.go), and has datasets, files and certificates to test with. A helper that one package
// needs stays in that package.
//
// `make test` does not link the packages that SYSTEM in the Makefile lists. A test that needs no process
// runs in that tier only if its package is not listed there.
package systemtest
