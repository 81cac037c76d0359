package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/datatools"
)

// exitPartial is the exit code of a backup, export or import that has succeeded with a part of a cluster's data.
const exitPartial = 3

func main() {
	root := newRootCommand()
	hideSecrets(root)
	root.SetArgs(arguments(root, programArguments(os.Args)))
	if cmd, err := root.ExecuteContextC(context.Background()); err != nil {
		if code, ok := errors.AsType[exitCode](err); ok {
			os.Exit(int(code))
		}
		if errors.Is(err, datatools.ErrPartial) { // the command has listed the slots
			os.Exit(exitPartial)
		}
		report(os.Stderr, err)
		os.Exit(failureCode(cmd, err))
	}
}

// untilInterrupted is a context that ends when somebody wants the command to end, or its terminal is gone. stop has to
// be called.
func untilInterrupted(cmd *cobra.Command) (ctx context.Context, stop func()) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	return signal.NotifyContext(cmd.Context(), signals...)
}

// report prints an error; a configuration with several mistakes gets a list, and a usageError the usage.
func report(w io.Writer, err error) {
	var mistakes config.Mistakes
	if !errors.As(err, &mistakes) {
		fmt.Fprintf(w, "hyperkv: %v\n", err)
		if usage, ok := errors.AsType[usageError](err); ok {
			usage.printUsage(w)
		}
		return
	}
	noun := "mistakes"
	if len(mistakes) == 1 {
		noun = "mistake"
	}
	fmt.Fprintf(w, "hyperkv: %d %s in the configuration\n", len(mistakes), noun)
	for _, m := range mistakes {
		fmt.Fprintf(w, "  %s\n", m)
	}
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "hyperkv",
		Short: "A Redis-compatible key-value store that uses every core",
		Long: `HyperKV is a Redis-compatible key-value store that uses every core.

Without a command, hyperkv runs the server. It also accepts the command line of redis-server.
"hyperkv serve --help" lists all settings.`,
		Example: `  hyperkv                                      # serve on 127.0.0.1:6379
  hyperkv --port 7000 --max-memory 2gb         # settings as flags
  hyperkv /etc/redis/redis.conf --save 60 1    # as redis-server
  hyperkv cli                                  # open a prompt
  hyperkv cli SET greeting hello               # send one command
  hyperkv top                                  # watch load, latency and memory
  hyperkv doctor                               # diagnose problems
  hyperkv import dump.rdb --to 127.0.0.1:6379  # load data from Redis
  hyperkv backup ./data --to /backup/archive   # back up a running server`,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	serveFlags(root, serve)
	root.SetFlagErrorFunc(explainFlag)
	root.SetUsageTemplate(usageTemplate)

	root.AddCommand(newServeCommand(), newConfigCommand(), newCheckCommand(), newConvertCommand(), newBackupCommand(), newRestoreCommand(), newHealthCommand(), newVersionCommand(), newBenchCommand())
	root.AddCommand(newImportCommand(), newExportCommand(), newClusterCommand(), newDoctorCommand(), newTopCommand())
	root.AddCommand(newDocsCommand(), newCLICommand())
	explainArguments(root)
	return root
}
