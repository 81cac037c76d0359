package comparison

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"hyperkv/bench/internal/generator"
)

// machineOf numbers CPUs as Linux does on most servers: first one of each core, then their siblings.
func machineOf(cores, threads int) cpuTopology {
	t := make(cpuTopology, cores)
	for cpu := range cores * threads {
		t[cpu%cores] = append(t[cpu%cores], cpu)
	}
	return t
}

func TestReadTopology(t *testing.T) {
	// Two sockets whose cores alternate, with SMT; the first socket has two NUMA nodes.
	sysfs := fstest.MapFS{}
	for cpu := range 8 {
		core := cpu % 4
		sysfs[fmt.Sprintf("cpu%d/topology/thread_siblings_list", cpu)] = &fstest.MapFile{Data: fmt.Appendf(nil, "%d,%d\n", core, core+4)}
		sysfs[fmt.Sprintf("cpu%d/topology/physical_package_id", cpu)] = &fstest.MapFile{Data: fmt.Appendf(nil, "%d\n", core%2)}
		sysfs[fmt.Sprintf("cpu%d/node%d", cpu, []int{1, 2, 0, 2}[core])] = &fstest.MapFile{}
	}
	f := func(got, want cpuTopology) {
		t.Helper()
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
	f(readTopology(sysfs, []int{0, 1, 2, 3, 4, 5, 6, 7}), cpuTopology{{2, 6}, {0, 4}, {1, 5}, {3, 7}})
	f(readTopology(sysfs, []int{1, 4, 5}), cpuTopology{{4}, {1, 5}})
	f(readTopology(fstest.MapFS{}, []int{0, 1}), cpuTopology{{0}, {1}})

	f(machineOf(3, 2).limited(6), machineOf(3, 2))
	f(machineOf(3, 2).limited(4), cpuTopology{{0, 3}, {1}, {2}})
	f(machineOf(3, 2).limited(2), cpuTopology{{0}, {1}})
}

func TestScalingSteps(t *testing.T) {
	f := func(cores, threads int, want []int, limits ...string) {
		t.Helper()
		machine := machineOf(cores, threads)
		if got := machine.steps(); !slices.Equal(got, want) {
			t.Errorf("%d × %d: steps %v, want %v", cores, threads, got, want)
		}
		for _, limit := range limits {
			if notes := strings.Join(scalingLimits(machine), " "); !strings.Contains(notes, limit) {
				t.Errorf("%d × %d: no %q in %q", cores, threads, limit, notes)
			}
		}
	}
	f(1, 2, nil, "there is only one")
	f(2, 1, []int{1}, "ends at 1 core of 2", "shows no scaling", "replica is left out from 1 core on")
	f(4, 1, []int{1, 2}, "replica is left out from 2 cores on")
	f(24, 1, []int{1, 2, 4, 8, 12})
	f(32, 2, []int{1, 2, 4, 8, 16})
	f(64, 2, []int{1, 2, 4, 8, 16, 32}, "ends at 32 cores of 64", "replica is left out from 32 cores on")
	f(96, 2, []int{1, 2, 4, 8, 16, 32, 64})
	f(96, 1, []int{1, 2, 4, 8, 16, 32, 48})
}

// On no machine does the load share a physical core with a server, or a server with another.
func TestPlacementsShareNoCore(t *testing.T) {
	for cores := 1; cores <= 130; cores++ {
		for _, threads := range []int{1, 2, 4} {
			machine := machineOf(cores, threads)
			for _, step := range machine.steps() {
				for _, replicated := range []bool{false, true} {
					p, ok := machine.place(step, replicated)
					if !ok && replicated {
						continue
					}
					owners := map[int]int{}
					for _, cpu := range slices.Concat(p.server, p.replica) {
						owners[cpu%cores]++
					}
					shared := slices.ContainsFunc(p.load, func(cpu int) bool { return owners[cpu%cores] > 0 })
					distinct := len(slices.Compact(slices.Sorted(slices.Values(p.load)))) == len(p.load)
					if !ok || shared || !distinct || len(owners) != len(p.server)+len(p.replica) ||
						len(p.server) != step || replicated != (len(p.replica) == step) || len(p.load) < step || len(p.load)%step != 0 {
						t.Fatalf("%d of %d × %d: %+v", step, cores, threads, p)
					}
				}
			}
		}
	}
}

func TestArrangementsHaveTheSameResources(t *testing.T) {
	where, _ := machineOf(7, 2).place(2, true)
	plan := Plan{Subject: ServerAt("hyperkv"), Keys: 1000, Connections: 50}
	var got []string
	for _, arrangement := range Arrangements {
		for _, p := range plan.plansOf(arrangement, where) {
			s := p.Subject
			got = append(got, fmt.Sprintln(s.cpus, s.replicaCPUs, p.loadCPUs, p.Threads, p.Keys, p.Connections, s.Args))
			if w := p.workload("", generator.Op{}, 1); !reflect.DeepEqual(w, generator.WithCPUs(w, p.loadCPUs)) {
				t.Errorf("%s: the workload %+v is not pinned to %v", arrangement, w, p.loadCPUs)
			}
		}
	}
	want := []string{
		"[0 1] [2 3] [6 5 4 13] 4 1000 100 [--worker-threads 2]\n",
		"[0 1] [2 3] [6 5 4 13] 4 1000 100 [--worker-threads 2 --cpu-affinity=yes]\n",
		"[0] [2] [6 4] 2 500 50 [--worker-threads 1]\n",
		"[1] [3] [5 13] 2 500 50 [--worker-threads 1]\n",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
