package comparison

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"hyperkv/bench/internal/generator"
	"hyperkv/internal/testkit"
)

// allowedCPUs lists the CPUs of a process or of PID/task/TID, with commas. The list is empty for one that has ended.
func allowedCPUs(process string) string {
	id, _ := strconv.Atoi(filepath.Base(process))
	status, _ := readProcess(id, procfs.Proc.NewStatus)
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(status.CpusAllowedList), "[]"), " ", ",")
}

// twoCPUs returns two CPUs that this process may use.
func twoCPUs(t *testing.T) (int, int) {
	machine, err := machineTopology()
	if err != nil {
		t.Fatal(err)
	}
	cpus := slices.Concat(machine...)
	if len(cpus) < 2 {
		t.Skip("one CPU cannot be divided")
	}
	return cpus[0], cpus[1]
}

func TestServersAndLoadAreConfined(t *testing.T) {
	first, second := twoCPUs(t)
	s := hyperKVServer(t)
	s.cpus, s.replicaCPUs, s.replicated = []int{first}, []int{second}, true
	p := startedAs(t, s)
	if primary, replica := allowedCPUs(strconv.Itoa(p.pid)), allowedCPUs(strconv.Itoa(p.replica.pid)); primary != strconv.Itoa(first) || replica != strconv.Itoa(second) {
		t.Errorf("the primary may use %s and the replica %s", primary, replica)
	}

	pinnedThreads := func() (cpus []string) {
		threads, _ := filepath.Glob("/proc/self/task/*")
		for _, thread := range threads {
			if allowed := allowedCPUs(strings.TrimPrefix(thread, "/proc/")); allowed != "" && !strings.ContainsAny(allowed, ",-") {
				cpus = append(cpus, allowed)
			}
		}
		return cpus
	}
	w := generator.Workload{Connections: 4, Pipeline: 4, Rate: 100, Duration: time.Hour, Keys: generator.Keys{Count: 100}, Timeout: 5 * time.Second}
	w = generator.WithCPUs(w, []int{second})
	w.Warmup = time.Millisecond // without one, the probe begins before the workers do
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := generator.RunProbed(ctx, p.target, w, generator.Probe{Begin: func() {
		testkit.Eventually(t, "the generator is pinned", func() bool { return slices.Equal(pinnedThreads(), []string{strconv.Itoa(second)}) })
		cancel()
	}})
	if left := pinnedThreads(); !errors.Is(err, context.Canceled) || len(left) > 0 {
		t.Errorf("%v; threads stay pinned to %v", err, left)
	}
}

// A server that refuses cpu_affinity voids the pinned figures, and the others are measured.
func TestScalingWithoutPinning(t *testing.T) {
	first, second := twoCPUs(t)
	plan := sectionPlan(t, SectionScaling)
	refuser := filepath.Join(t.TempDir(), "hyperkv")
	script := "#!/bin/sh\ncase \"$*\" in *--cpu-affinity=yes*) echo starting; echo 'cpu_affinity: the quota is too low'; exit 1;; esac\nexec '" + plan.Subject.Path + "' \"$@\"\n"
	if err := os.WriteFile(refuser, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	plan.Subject.Path, plan.Rounds = refuser, 1
	plan.machine = cpuTopology{{first}, {second}, {first}, {second}}
	c, err := Compare(t.Context(), plan)
	if err != nil {
		t.Fatal(err)
	}
	var points []int
	for _, curve := range ScalingCurves(c.Scaling) {
		points = append(points, len(curve))
	}
	if !slices.Equal(points, []int{2, 2, 2, 2, 2, 1}) || len(c.Servers) != 1 {
		t.Errorf("points %v, servers %v", points, c.Servers)
	}
	for _, row := range c.Scaling.Rows {
		for _, f := range row.Figures {
			if f.Server == pinned {
				if f.Void != "the server refused cpu_affinity: cpu_affinity: the quota is too low" {
					t.Errorf("%s: void because %q", row.Name, f.Void)
				}
			} else if len(f.Rounds) != 1 || f.Rounds[0].Connections != plan.Connections*row.Cores || f.Rounds[0].Generator.Threads != row.LoadThreads {
				t.Errorf("%s on %d cores: %+v", row.Name, row.Cores, f)
			}
		}
	}
	if left, _ := filepath.Glob(filepath.Join(plan.Dir, "*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
