package config

import (
	"strings"

	"hyperkv/internal/processors"
)

// cpuAffinity is no, yes, or a list of CPUs.
type cpuAffinity struct{}

func (cpuAffinity) describe() string { return "no, yes, or a list of CPUs such as 0-7,16" }

func (cpuAffinity) parse(in input) (value, error) {
	list := strings.Join(in.words(), ",")
	if list == "" || list[0] < '0' || list[0] > '9' { // 0 and 1 are CPUs
		return yesNo{}.parse(in)
	}
	if _, err := processors.ParseList(list); err != nil {
		return value{}, plainError{err}
	}
	return value{list, 1}, nil
}

// PinnedCPUs reports whether the event loops are pinned, and the CPUs that cpu_affinity lists for them, if it lists any.
func (c *Config) PinnedCPUs() (listed []int, pinned bool) {
	listed, _ = processors.ParseList(c.CPUAffinity)
	return listed, listed != nil || c.CPUAffinity == "yes"
}
