package doctor

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/tools/process"
	"hyperkv/resp"
)

// checkServer says what is examined, and why that is less than all.
func checkServer(ctx context.Context, e *exam, f *findings) {
	switch {
	case e.beforeStart():
		checkStart(ctx, e, f)
		return
	case e.server == nil:
		explainFailure(e, f)
		return
	}
	s, where := e.server, "elsewhere, or in a container"
	if e.process != nil {
		where = "as process " + s.info["process_id"] + " of this machine"
	}
	f.add(OK, "%s answers at %s, and has run for %v %s.", s.version(), e.Server.Address, time.Duration(s.info.number("uptime_in_seconds"))*time.Second, where)
	if s.settings == nil {
		f.add(Note, "The server does not report its settings, so some checks are skipped.").because(s.untold).advise(permissionsAdvice)
	}
	if s.info.is("loading") {
		f.add(Note, "The server is loading its data: %s %% done.", s.info["loading_loaded_perc"]).
			advise("Wait: clients get LOADING until the load is complete. INFO persistence estimates the remaining time.")
	}
}

const permissionsAdvice = "Log in with --user and --password as a user with the permissions listed in docs/doctor.md."

// explainFailure is about a server that was expected to answer.
func explainFailure(e *exam, f *findings) {
	address, err := e.Server.Address, e.failure
	refusal, refused := errors.AsType[resp.Error](err)
	switch {
	case errors.Is(err, errOtherProduct):
		f.add(Problem, "The server at %s is not HyperKV.", address).advise("Specify a HyperKV server with --host and --port: this advice does not apply to other servers.")
	case refused && strings.Contains(string(refusal), "max number of clients"):
		f.add(Problem, "The server at %s accepts no more clients.", address).because(err).
			advise("Close connections that are not needed, or raise max_connections.")
	case refused:
		f.add(Problem, "The server at %s refuses to answer.", address).because(err).advise(permissionsAdvice)
	case notConnected(err):
		f.add(Problem, "No server can be reached at %s.", address).because(err).
			advise("Start it, or check the address and the network. --no-server checks only this machine and the configuration.")
	case e.Server.TLS == nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		f.add(Problem, "The server at %s closes the connection.", address).because(err).advise("If this is a TLS port, use --tls. Otherwise see the server log.")
	default:
		f.add(Problem, "The server at %s accepts connections, but sends no valid reply.", address).because(err).
			advise("See the server log, and /livez on the admin port. Check the TLS flags, and that this is the client port.")
	}
}

// checkStart says what a start would stumble over.
func checkStart(ctx context.Context, e *exam, f *findings) {
	if !e.NoServer {
		f.add(Note, "No server runs at %s, so only this machine and the configuration are checked.", e.Server.Address).
			advise("If a server is running, specify it with --config, or with --host and --port.")
	}
	process.TryPlaces(ctx, e.Config, slog.New(slog.DiscardHandler), func(setting string, err error) {
		if err != nil {
			f.add(Problem, "Starting the server as this user would fail now, because of %s.", setting).because(err).
				advise("Remove the cause, or change %s. If the server runs as another user, run the doctor as that user.", setting)
		}
	})
	if path := process.RedisData(e.Config); path != "" {
		f.add(Warning, "%s: %s.", path, process.RedisDataWarning).advise("Start the server, and run \"%s\".", process.ImportCommand(e.Config, path))
	}
	f.otherwise("The configured files, directories and ports are usable.")
}
