//go:build !linux

package client

import (
	"syscall"
	"time"
)

// boundRetransmission leaves unacknowledged data to the system's own limit.
func boundRetransmission(syscall.RawConn, time.Duration) error { return nil }
