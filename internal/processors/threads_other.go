//go:build !linux

package processors

import "errors"

var errNoAffinity = errors.New("threads can only be pinned on Linux")

func threadID() int { return 0 }

// ThreadCPUs fails on this system.
func ThreadCPUs(int) ([]int, error) { return nil, errNoAffinity }

// SetThreadCPUs fails on this system.
func SetThreadCPUs(int, ...int) error { return errNoAffinity }
