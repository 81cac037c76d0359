package cgroup

import (
	"testing"
	"testing/fstest"
)

func TestLimitMemory(t *testing.T) {
	f := func(want int64, cgroups string, limits map[string]string) {
		t.Helper()
		files := fstest.MapFS{"proc/self/cgroup": {Data: []byte(cgroups)}}
		for name, text := range limits {
			files["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := LimitMemory(files, "proc/self", 1000); got != want {
			t.Errorf("%d bytes, want %d", got, want)
		}
	}
	f(1000, "", nil)
	f(1000, "0::/\n", map[string]string{"memory.max": "max", "memory.high": "2000"})
	f(600, "0::/slice/unit\n", map[string]string{"slice/unit/memory.max": "800", "slice/unit/memory.high": "600"})
	f(500, "0::/slice/unit\n", map[string]string{"slice/unit/memory.high": "600", "slice/memory.high": "500", "other/memory.max": "1"})
	f(700, "4:memory:/docker/id\n1:cpu:/\n", map[string]string{"memory/memory.limit_in_bytes": "700"})
}
