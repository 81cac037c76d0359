package config

import (
	"fmt"
	"slices"
)

// byteLimits are the settings that make a server useless when they are given in megabytes without the unit.
var byteLimits = []string{"max_memory", "maxmemory_clients", "storage_max_disk"}

// smallLimitBytes is the size below which such a limit is most likely a slip.
const smallLimitBytes = 1 << 20

// smallLimitWarning is the warning for a limit that seems to lack its unit, or "" if the value is plausible.
func smallLimitWarning(k *Key, v value, from Origin) string {
	if !slices.Contains(byteLimits, k.Name) || v.num <= 0 || v.num >= smallLimitBytes {
		return ""
	}
	return fmt.Sprintf("%s (%s) is only %d bytes: a size without a unit counts bytes, so write the unit, as in 512mb or 2gb", k.Name, from, v.num)
}
