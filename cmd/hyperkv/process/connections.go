package process

import (
	"fmt"
	"log/slog"
	"strconv"

	"hyperkv/internal/config"
	"hyperkv/resp"
)

// filesReserved is how many open files the server needs beside its clients.
const filesReserved = 128

// FilesFor is how many open files a server needs that has so many clients.
func FilesFor(connections int64) int64 { return connections + filesReserved }

// fitConnections raises the limit of open files for max_connections, or else
// lowers max_connections to what fits.
func fitConnections(cfg *config.Config, log *slog.Logger) error {
	have := raiseFileLimit(uint64(cfg.MaxConnections) + filesReserved)
	if have >= uint64(cfg.MaxConnections)+filesReserved {
		return nil
	}
	if have <= filesReserved {
		return fmt.Errorf("only %d open files are allowed, and the server needs %d before the first client: raise the limit (ulimit -n, LimitNOFILE=)", have, filesReserved+1)
	}
	fits := have - filesReserved
	log.Warn(fmt.Sprintf("max_connections lowered from %d to %d, because only %d open files are allowed: raise the limit (ulimit -n, LimitNOFILE=)",
		cfg.MaxConnections, fits, have))
	return cfg.Adjust("max_connections", strconv.FormatUint(fits, 10), fmt.Sprintf("limit of %d open files", have))
}

// connectionsFit is asked before CONFIG SET maxclients. The text is Redis'.
func connectionsFit(value string) error {
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil {
		return err
	}
	if have := raiseFileLimit(n + filesReserved); have < n+filesReserved {
		return resp.Error(fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", max(have, filesReserved)-filesReserved))
	}
	return nil
}
