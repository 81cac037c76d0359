// Package stress looks for faults where features meet. It has only tests, and they run on Linux as root: see docs/stress.md.
//
// A seed draws a story: a set-up, a few applications, the shape of their data, and a few events.
//
//	start ─► preload ─► rest ─► load, with events ─► recovery ─► checks ─► idle ─► refill ─► delete all ─► SIGTERM
//	         └────────────── a watcher and a bystander for each server ───────────────────────────────┘
//
// Seven laws judge every story (laws_test.go). The package knows only what a user knows: sockets, the tools, files and /proc. So it
// also tests a release, and shares no mistake with the design.
//
// Start with play_test.go. lists_test.go has all that a story is drawn from, and each app_*_test.go file has one application.
package stress
