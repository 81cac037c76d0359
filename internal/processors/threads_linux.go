package processors

import (
	"os"

	"golang.org/x/sys/unix"
)

func threadID() int { return unix.Gettid() }

// ThreadCPUs lists the CPUs on which a thread may run. Thread 0 is the calling one.
func ThreadCPUs(thread int) (cpus []int, err error) {
	var mask unix.CPUSet
	if err := unix.SchedGetaffinity(thread, &mask); err != nil {
		return nil, os.NewSyscallError("sched_getaffinity", err)
	}
	for cpu, count := 0, mask.Count(); len(cpus) < count; cpu++ {
		if mask.IsSet(cpu) {
			cpus = append(cpus, cpu)
		}
	}
	return cpus, nil
}

// SetThreadCPUs limits a thread to some CPUs. Thread 0 is the calling one.
func SetThreadCPUs(thread int, cpus ...int) error {
	var mask unix.CPUSet
	for _, cpu := range cpus {
		mask.Set(cpu)
	}
	return os.NewSyscallError("sched_setaffinity", unix.SchedSetaffinity(thread, &mask))
}
