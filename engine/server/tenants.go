package server

import (
	"fmt"
	"strconv"
)

// tenants has a line for each user and database with a limit.
func (r *report) tenants() {
	all := r.e.Tenants()
	r.int("tenants", int64(len(all)))
	for i, u := range all {
		r.text("tenant"+strconv.Itoa(i), fmt.Sprintf(
			"kind=%s,name=%s,used_memory=%d,maxmemory=%d,clients=%d,maxclients=%d,commands=%d,maxops=%d,"+
				"evicted_keys=%d,rejected_writes=%d,rejected_connections=%d,rejected_commands=%d",
			u.Kind, u.Name, u.MemoryBytes, u.MemoryBytesMax, u.Connections, u.ConnectionsMax, u.Commands, u.CommandsPerSecondMax,
			u.EvictedKeys, u.WritesRefused, u.ConnectionsRefused, u.CommandsRefused))
	}
}
