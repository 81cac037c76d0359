// Package guest tests HyperKV under real systemd, Docker and Kubernetes, in virtual machines without a network device.
// It has only tests, which `make test-guest` runs as root on Debian.
//
//	make-disk ──────────────► the guest's system ─┐
//	make package, make-base ─► a disk at /mnt ────┴► qemu ◄── the tests' commands, through qemu's guest agent
//
// The tests take their commands from the manual wherever the manual has them: see follow. Meanwhile a writer in the guest
// stores numbered keys, and every acknowledged key must be there afterwards.
//
// Start with systemd_test.go, docker_test.go and kubernetes_test.go, which have one guest each. machine_test.go runs a guest,
// and artifacts_test.go builds what the guests install.
package guest
