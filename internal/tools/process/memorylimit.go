package process

import (
	"log/slog"
	"strconv"

	"hyperkv/internal/config"
	"hyperkv/internal/quantity"
)

// watchMemoryLimit warns of a max_memory that the process cannot reach, now and after each change.
func watchMemoryLimit(params *config.Params, total func() (int64, error), log *slog.Logger) {
	check := func(limit int64) {
		if available, err := total(); err == nil && limit > available {
			log.Warn("max_memory is above the memory of the machine or container: the server may be throttled or killed before it evicts or refuses a write",
				"max_memory", quantity.Bytes(limit), "available", quantity.Bytes(available))
		}
	}
	check(params.Int("maxmemory"))
	params.OnChange("maxmemory", func(value string) error {
		limit, _ := strconv.ParseInt(value, 10, 64) // the value has been checked
		check(limit)
		return nil
	})
}
