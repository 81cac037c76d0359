// Package packaging follows each way of docs/install.md from a clean clone to a first SET and GET. It has only
// tests, and they run on Linux; those that install a package into an empty root need root.
//
//	this tree ─► a repository ─► clones ─► make package ─► dpkg, rpm, tar ─► a server
//	                  ├────────► pip install, of a wheel or from source ─► a Python program and its server
//	                  └────────► go get ─► a program
//
// The server is compiled once, for this machine and without its profile. The long form builds what a release has,
// starts the other architecture under qemu-user, and compares with what an empty build cache gives:
//
//	go test ./internal/systemtest/packaging -run Release -release -timeout 0
package packaging
