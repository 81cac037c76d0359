package processors

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/cgroup"
)

// cpusMax is how many CPUs a mask has room for.
const cpusMax = 1024

// ParseList reads numbers of CPUs or NUMA nodes as Linux writes them, "0-3,8", and keeps their order.
func ParseList(text string) (numbers []int, err error) {
	for part := range strings.SplitSeq(strings.TrimSpace(text), ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.ParseUint(from, 10, 16)
		last, errLast := strconv.ParseUint(to, 10, 16)
		if errFirst != nil || errLast != nil || first > last || last >= cpusMax {
			return nil, fmt.Errorf("%q is neither a number below %d nor a range of such numbers", part, cpusMax)
		}
		for n := int(first); n <= int(last); n++ {
			if slices.Contains(numbers, n) {
				return nil, fmt.Errorf("%d is listed twice", n)
			}
			numbers = append(numbers, n)
		}
	}
	return numbers, nil
}

// A machine is the files in which Linux describes processors and limits, from the root of the file system.
// A file that is missing or malformed says nothing.
type machine struct{ files fs.FS }

func (m machine) text(name string) string {
	data, _ := fs.ReadFile(m.files, name)
	return strings.TrimSpace(string(data))
}

func (m machine) list(name string) []int {
	numbers, _ := ParseList(m.text(name))
	return numbers
}

// physicalCoresFirst orders CPUs so that each physical core has appeared once before any appears again.
func (m machine) physicalCoresFirst(cpus []int) []int {
	earlierSiblings := make(map[int]int, len(cpus))
	for _, cpu := range cpus {
		for _, sibling := range m.list(fmt.Sprintf("sys/devices/system/cpu/cpu%d/topology/thread_siblings_list", cpu)) {
			if sibling < cpu && slices.Contains(cpus, sibling) {
				earlierSiblings[cpu]++
			}
		}
	}
	return slices.SortedStableFunc(slices.Values(cpus), func(a, b int) int { return cmp.Compare(earlierSiblings[a], earlierSiblings[b]) })
}

// quota is the lowest CPU quota, in cores, of the process's cgroup and its ancestors; 0 if there is none.
func (m machine) quota() (cores float64) {
	for _, dir := range cgroup.Dirs(m.files, "proc/self", "cpu") {
		limit := cmp.Or(m.text(dir+"/cpu.max"), m.text(dir+"/cpu.cfs_quota_us")+" "+m.text(dir+"/cpu.cfs_period_us")) // version 2 or 1
		var allowed, period float64
		if n, _ := fmt.Sscan(limit, &allowed, &period); n == 2 && allowed > 0 && period > 0 && (cores == 0 || allowed/period < cores) {
			cores = allowed / period
		}
	}
	return cores
}

// chooseCPUs returns a CPU for each loop: the first of listed, or without a list the first of allowed, physical cores first.
func (m machine) chooseCPUs(listed, allowed []int, loops int) ([]int, error) {
	cpus := listed
	if len(cpus) == 0 {
		cpus = m.physicalCoresFirst(allowed)
	}
	if len(cpus) < loops {
		return nil, fmt.Errorf("%d event loops need %d CPUs, and there are %d; lower event_loops", loops, loops, len(cpus))
	}
	if quota := m.quota(); quota > 0 && quota < float64(loops) {
		return nil, fmt.Errorf("%d event loops need %d CPUs, and the quota of the cgroup is %g; raise the quota, or lower event_loops", loops, loops, quota)
	}
	return cpus[:loops], nil
}
