package generator

import (
	"fmt"

	"hyperkv/internal/processors"
)

// ConfineThread limits the calling thread, and the processes that it starts, to some CPUs until
// release is called. No CPUs is no limit. The caller must be locked to its thread until then.
func ConfineThread(cpus []int) (release func(), err error) {
	if len(cpus) == 0 {
		return func() {}, nil
	}
	before, err := processors.ThreadCPUs(0)
	if err == nil {
		err = processors.SetThreadCPUs(0, cpus...)
	}
	if err != nil {
		return nil, fmt.Errorf("set CPU affinity to %v: %w", cpus, err)
	}
	// The kernel refuses a mask only if none of its CPUs is allowed, and before has those of cpus.
	return func() { _ = processors.SetThreadCPUs(0, before...) }, nil
}
