package config

import (
	"math"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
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

// TotalMemory is the memory this process may use: the limit of its cgroup, or
// else what the machine has.
var TotalMemory = sync.OnceValues(func() (int64, error) {
	total, err := memlimit.FromSystem()
	if limit, cgroupErr := memlimit.FromCgroup(); cgroupErr == nil && limit > 0 && (err != nil || limit < total) {
		total, err = limit, nil
	}
	return int64(min(total, math.MaxInt64)), err
})
