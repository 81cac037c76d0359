package config

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"github.com/pbnjay/memory"

	"hyperkv/internal/cgroup"
)

// backendMemory is the default of max_memory with a storage backend. The other half is for the bound's margin and the page cache.
const backendMemory = "50%"

// defaultOf is the default of a key beside the other settings.
func (c *Config) defaultOf(k *Key) string {
	if k.Name == "max_memory" && c.StorageBackend != "memory" {
		return backendMemory
	}
	return k.Default
}

// TotalMemory is the memory this process may use: the lowest limit of its cgroups, or else what the machine has.
var TotalMemory = sync.OnceValues(func() (int64, error) { return totalMemory(os.DirFS("/")) })

func totalMemory(files fs.FS) (int64, error) {
	machine := int64(memory.TotalMemory())
	if machine == 0 {
		return 0, errors.New("the system does not tell the size of its memory")
	}
	return cgroup.LimitMemory(files, "proc/self", machine), nil
}
