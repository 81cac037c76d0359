//go:build !linux

package generator

import (
	"errors"
	"time"
)

// Without the counters of Linux, a result says nothing of how busy the generator was.

type threadTimes struct{ cpu, queued int64 }

func readThreadTimes() threadTimes { return threadTimes{} }

// ProcessCPU always fails on this system.
func ProcessCPU(int) (time.Duration, error) { return 0, errors.New("process counters need Linux") }
