package config

import (
	"testing"
	"testing/fstest"
)

func TestTotalMemoryEndsWhereThrottlingBegins(t *testing.T) {
	files := fstest.MapFS{
		"proc/self/cgroup":               {Data: []byte("0::/unit\n")},
		"sys/fs/cgroup/unit/memory.max":  {Data: []byte("8000\n")},
		"sys/fs/cgroup/unit/memory.high": {Data: []byte("6000\n")},
	}
	if got, err := totalMemory(files); got != 6000 || err != nil {
		t.Errorf("%d bytes, %v", got, err)
	}
}
