package process

import (
	"os"
	"slices"
	"strings"
	"syscall"

	"hyperkv/engine"
	"hyperkv/internal/config"
)

// prepareShutdown applies shutdown-on-sigterm or shutdown-on-sigint. An error says why the server has to keep running.
func prepareShutdown(srv Server, params *config.Params, signal os.Signal) error {
	setting := "shutdown-on-sigint"
	if signal == syscall.SIGTERM {
		setting = "shutdown-on-sigterm"
	}
	words := strings.Fields(params.String(setting))
	has := func(word string) bool { return slices.Contains(words, word) }
	return srv.PrepareShutdown(engine.ShutdownOptions{
		Save: has("save"), NoSave: has("nosave"), Now: has("now"), Failover: has("failover"), Safe: has("safe"), Force: has("force"),
	})
}
