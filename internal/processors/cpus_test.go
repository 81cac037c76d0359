package processors

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

// machineOf has files, given as name=content.
func machineOf(files ...string) machine {
	all := fstest.MapFS{}
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		all[name] = &fstest.MapFile{Data: []byte(content + "\n")}
	}
	return machine{all}
}

func TestParseList(t *testing.T) {
	for text, want := range map[string]string{"0": "[0]", "8,0-2\n": "[8 0 1 2]", "1023": "[1023]"} {
		if got, err := ParseList(text); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "yes", "1,", "-1", "1-", "3-2", "1-2-3", "0-1024", "0-99999999999", "0-3,2"} {
		if got, err := ParseList(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

func TestChooseCPUs(t *testing.T) {
	f := func(m machine, listed, allowed []int, loops int, want string) {
		t.Helper()
		if cpus, err := m.chooseCPUs(listed, allowed, loops); !strings.Contains(fmt.Sprint(cpus, err), want) {
			t.Errorf("%d loops, listed %v, allowed %v: %v, %v; want %s", loops, listed, allowed, cpus, err, want)
		}
	}
	var siblings []string
	for cpu := range 6 {
		siblings = append(siblings, fmt.Sprintf("sys/devices/system/cpu/cpu%d/topology/thread_siblings_list=%d-%d", cpu, cpu&^1, cpu|1))
	}
	smt, all := machineOf(siblings...), []int{0, 1, 2, 3, 4, 5}
	f(smt, nil, all, 4, "[0 2 4 1]")
	f(smt, nil, []int{1, 2, 3, 5}, 3, "[1 2 5]")
	f(smt, []int{5, 4, 0}, all, 2, "[5 4]")
	f(machineOf(), nil, all, 2, "[0 1]")
	f(smt, nil, all, 7, "there are 6")
	f(smt, []int{3}, all, 2, "there are 1")

	version2 := machineOf("proc/self/cgroup=0::/a/b/c", "sys/fs/cgroup/a/b/c/cpu.max=max 100000",
		"sys/fs/cgroup/a/b/cpu.max=400000 100000", "sys/fs/cgroup/a/cpu.max=250000 100000")
	f(version2, nil, all, 2, "[0 1]")
	f(version2, nil, all, 3, "quota of the cgroup is 2.5")
	version1 := machineOf("proc/self/cgroup=3:cpuset:/\n2:cpu,cpuacct:/docker/x", "sys/fs/cgroup/cpu/docker/x/cpu.cfs_quota_us=-1",
		"sys/fs/cgroup/cpu/docker/x/cpu.cfs_period_us=100000", "sys/fs/cgroup/cpu/cpu.cfs_quota_us=150000", "sys/fs/cgroup/cpu/cpu.cfs_period_us=100000")
	f(version1, nil, all, 1, "[0]")
	f(version1, []int{0, 1}, all, 2, "quota of the cgroup is 1.5")
}

func TestMemoryNodes(t *testing.T) {
	f := func(allowedCPUs, allowedNodes string, loopCPUs []int, want string) {
		t.Helper()
		m := machineOf("proc/self/status=Name:\thyperkv\nCpus_allowed_list:\t"+allowedCPUs+"\nMems_allowed_list:\t"+allowedNodes,
			"sys/devices/system/node/node0/cpulist=0-3", "sys/devices/system/node/node1/cpulist=4-7",
			"sys/devices/system/node/node2/cpulist=8-11", "sys/devices/system/node/node3/cpulist=")
		if got := fmt.Sprint(m.memoryNodes(loopCPUs)); got != want {
			t.Errorf("CPUs %s, nodes %s, loops on %v: %s, want %s", allowedCPUs, allowedNodes, loopCPUs, got, want)
		}
	}
	f("0-11", "0-3", nil, "[0 1 2]")
	f("0-11", "0,2", nil, "[0 2]")
	f("0-11", "1", nil, "[]")
	f("4-7", "0-3", nil, "[]")
	f("0-11", "0-3", []int{5, 9}, "[1 2]")
	f("0-11", "0-3", []int{0, 1}, "[]")
}
