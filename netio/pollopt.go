//go:build linux && poll_opt

package netio

const pollsByPointer = true
