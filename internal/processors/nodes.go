package processors

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// MemoryNodes returns the NUMA nodes over which the dataset is to be spread: those whose memory the process may use, and on
// whose CPUs its event loops may run. It returns nil unless there are several. loopCPUs is nil if loops may run on any
// CPU of the process.
func MemoryNodes(loopCPUs []int) []int { return machine{os.DirFS("/")}.memoryNodes(loopCPUs) }

func (m machine) memoryNodes(loopCPUs []int) (nodes []int) {
	if loopCPUs == nil {
		loopCPUs = m.statusList("Cpus_allowed_list")
	}
	for _, node := range m.statusList("Mems_allowed_list") {
		cpus := m.list(fmt.Sprintf("sys/devices/system/node/node%d/cpulist", node))
		if slices.ContainsFunc(cpus, func(cpu int) bool { return slices.Contains(loopCPUs, cpu) }) {
			nodes = append(nodes, node)
		}
	}
	if len(nodes) < 2 {
		return nil
	}
	return nodes
}

// statusList reads a field of the process's status that is a list.
func (m machine) statusList(field string) []int {
	for line := range strings.Lines(m.text("proc/self/status")) {
		if text, found := strings.CutPrefix(line, field+":"); found {
			numbers, _ := ParseList(text)
			return numbers
		}
	}
	return nil
}
