package comparison

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"hyperkv/bench/internal/generator"
	"hyperkv/internal/processors"
)

// A cpuTopology is the physical cores that this process may use, in the order of their NUMA nodes and
// sockets. Each core is the list of its CPUs, of which SMT gives it several.
type cpuTopology [][]int

// readTopology groups CPUs into cores by what sysfs, rooted at /sys/devices/system/cpu, says of them.
// A CPU of which sysfs says nothing is a core by itself.
func readTopology(sysfs fs.FS, allowed []int) cpuTopology {
	type core struct {
		siblings     string
		node, socket int
		cpus         []int
	}
	var cores []*core
	for _, cpu := range allowed {
		dir := "cpu" + strconv.Itoa(cpu)
		read := func(name string) string {
			text, _ := fs.ReadFile(sysfs, dir+"/topology/"+name)
			return strings.TrimSpace(string(text))
		}
		siblings := cmp.Or(read("thread_siblings_list"), dir)
		at := slices.IndexFunc(cores, func(c *core) bool { return c.siblings == siblings })
		if at < 0 {
			c := &core{siblings: siblings}
			c.socket, _ = strconv.Atoi(read("physical_package_id"))
			if nodes, _ := fs.Glob(sysfs, dir+"/node[0-9]*"); len(nodes) > 0 {
				c.node, _ = strconv.Atoi(strings.TrimPrefix(nodes[0], dir+"/node"))
			}
			at, cores = len(cores), append(cores, c)
		}
		cores[at].cpus = append(cores[at].cpus, cpu)
	}
	slices.SortStableFunc(cores, func(a, b *core) int { return cmp.Or(a.socket-b.socket, a.node-b.node) })
	t := make(cpuTopology, len(cores))
	for i, c := range cores {
		t[i] = c.cpus
	}
	return t
}

func (t cpuTopology) cpus() int { return len(slices.Concat(t...)) }

// limited returns as much of the machine as a quota of so many CPUs keeps busy. SMT siblings go first.
func (t cpuTopology) limited(quota int) cpuTopology {
	if quota >= t.cpus() {
		return t
	}
	kept := make(cpuTopology, min(quota, len(t)))
	for thread := 0; quota > 0; thread++ {
		for i := range kept {
			if quota > 0 && thread < len(t[i]) {
				kept[i] = append(kept[i], t[i][thread])
				quota--
			}
		}
	}
	return kept
}

// loadThreadsPerCoreMax bounds the generator's threads for each core of the server.
const loadThreadsPerCoreMax = 2

// A placement gives the server, its replica and the load physical cores that they do not share.
// The server and the replica have one CPU of each of their cores, whose SMT siblings stay idle.
// Each thread of the generator has a CPU of load, and there are equally many for each core of the server.
type placement struct{ server, replica, load []int }

// place gives the server the first cores, a replica as many of the next, and the load the last.
// It fails if less than one CPU of load would be left for each core of the server.
func (t cpuTopology) place(cores int, replicated bool) (p placement, ok bool) {
	taken := cores
	if replicated {
		taken *= 2
	}
	if taken >= len(t) {
		return placement{}, false
	}
	for i, core := range t[:taken] {
		if i < cores {
			p.server = append(p.server, core[0])
		} else {
			p.replica = append(p.replica, core[0])
		}
	}
	// Whole cores come before the siblings of cores that already carry load.
	rest := t[taken:]
	for thread := 0; len(p.load) < rest.cpus(); thread++ {
		for _, core := range slices.Backward(rest) {
			if thread < len(core) {
				p.load = append(p.load, core[thread])
			}
		}
	}
	perCore := min(len(p.load)/cores, loadThreadsPerCoreMax, generator.ThreadsMax/cores)
	p.load = p.load[:perCore*cores]
	return p, perCore > 0
}

// split returns one placement for each core of the server.
func (p placement) split() []placement {
	parts := make([]placement, len(p.server))
	for i := range parts {
		parts[i].server = p.server[i : i+1]
		if len(p.replica) > 0 {
			parts[i].replica = p.replica[i : i+1]
		}
		for j := i; j < len(p.load); j += len(parts) {
			parts[i].load = append(parts[i].load, p.load[j])
		}
	}
	return parts
}

// steps are the numbers of cores on which a server is measured: the powers of two that can be
// placed, and half of the machine if that is more.
func (t cpuTopology) steps() (steps []int) {
	fits := func(cores int) bool {
		_, ok := t.place(cores, false)
		return ok
	}
	for cores := 1; fits(cores); cores *= 2 {
		steps = append(steps, cores)
	}
	if half := len(t) / 2; len(steps) > 0 && half > slices.Max(steps) && fits(half) {
		steps = append(steps, half)
	}
	return steps
}

// machineTopology is the cores that the affinity of this process allows.
func machineTopology() (cpuTopology, error) {
	allowed, err := processors.ThreadCPUs(os.Getpid())
	if err != nil {
		return nil, fmt.Errorf("read CPU affinity: %w", err)
	}
	return readTopology(os.DirFS("/sys/devices/system/cpu"), allowed), nil
}
