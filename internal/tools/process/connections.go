package process

import (
	"fmt"
	"log/slog"
	"math"
	"strconv"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/openfiles"
	"hyperkv/resp"
)

func filesOf(cfg *config.Config) openfiles.Server {
	return openfiles.Server{Shards: engine.ShardCount(cfg), Loops: engine.LoopCount(cfg), Backend: cfg.StorageBackend, OtherSites: cfg.OtherSites()}
}

// raiseLimitFor tries to raise the limit of open files for so many clients, and returns the limit in force.
func raiseLimitFor(files openfiles.Server, clients int64) int64 {
	return int64(min(raiseFileLimit(uint64(files.LimitFor(clients))), math.MaxInt64))
}

// fitConnections raises the limit of open files for max_connections, or else
// lowers max_connections to what fits.
func fitConnections(cfg *config.Config, log *slog.Logger) error {
	files := filesOf(cfg)
	have := raiseLimitFor(files, int64(cfg.MaxConnections))
	files.Divide(have, int64(cfg.MaxConnections))
	fits := files.Clients(have)
	if fits >= int64(cfg.MaxConnections) {
		return nil
	}
	advice := fmt.Sprintf("raise the limit (ulimit -n %d, LimitNOFILE=%[1]d)", files.LimitFor(int64(cfg.MaxConnections)))
	if fits == 0 {
		return fmt.Errorf("only %d open files are allowed, and the server needs %d before the first client: %s", have, files.LimitFor(1), advice)
	}
	log.Warn(fmt.Sprintf("max_connections lowered from %d to %d, because only %d open files are allowed: %s", cfg.MaxConnections, fits, have, advice))
	return cfg.Adjust("max_connections", strconv.FormatInt(fits, 10), fmt.Sprintf("limit of %d open files", have))
}

// connectionsFit returns the check of CONFIG SET maxclients. The text is Redis'.
func connectionsFit(cfg *config.Config) func(value string) error {
	files := filesOf(cfg)
	return func(value string) error {
		n, err := strconv.ParseUint(value, 10, 32)
		if err != nil {
			return err
		}
		have := raiseLimitFor(files, int64(n))
		if fits := files.Clients(have); fits < int64(n) {
			return resp.Error(fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", fits))
		}
		files.Divide(have, int64(n))
		return nil
	}
}
