//go:build linux && !poll_opt

package netio

// pollsByPointer says that an event names its connection by a pointer, and not by the descriptor.
const pollsByPointer = false
