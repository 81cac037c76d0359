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
)

func main() {
	root := newRootCommand()
	hideSecrets(root)
	root.SetArgs(arguments(root, programArguments(os.Args)))
	if err := root.ExecuteContext(context.Background()); err != nil {
		if code, ok := errors.AsType[exitCode](err); ok {
			os.Exit(int(code))
		}
		report(os.Stderr, err)
		os.Exit(1)
	}
}

// untilInterrupted is a context that ends when somebody wants the command to end. stop has to
// be called.
func untilInterrupted(cmd *cobra.Command) (ctx context.Context, stop func()) {
	return signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
}

// report prints an error; a configuration with several mistakes gets a list.
func report(w io.Writer, err error) {
	var mistakes config.Mistakes
	if !errors.As(err, &mistakes) {
		fmt.Fprintf(w, "hyperkv: %v\n", err)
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
		Long: "HyperKV is a Redis-compatible key-value store that uses every core.\n\n" +
			"Without a command it serves; see \"hyperkv serve --help\" for all settings. The command line\n" +
			"may be that of redis-server: hyperkv /etc/redis/redis.conf --port 7000 --save 60 1",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	serveFlags(root, serve)
	root.SetFlagErrorFunc(explainFlag)
	root.SetUsageTemplate(usageTemplate)

	root.AddCommand(newServeCommand(), newConfigCommand(), newCheckCommand(), newConvertCommand(), newBackupCommand(), newRestoreCommand(), newHealthCommand(), newVersionCommand(), newBenchCommand())
	root.AddCommand(newImportCommand(), newExportCommand(), newClusterCommand(), newDoctorCommand(), newTopCommand())
	root.AddCommand(newDocsCommand(), newCLICommand())
	return root
}

// usageTemplate is cobra's without the flags of the root command, which are
// those of serve and would bury the commands.
const usageTemplate = `Usage:
  {{if and .HasAvailableSubCommands .HasParent .Runnable}}{{.UseLine}}
  {{end}}{{if .HasAvailableSubCommands}}{{.CommandPath}} [command]{{else}}{{.UseLine}}{{end}}
{{- if .HasExample}}

Examples:
{{.Example}}{{end}}
{{- if .HasAvailableSubCommands}}

Commands:{{range .Commands}}{{if (or .IsAvailableCommand (eq .Name "help"))}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{end}}
{{- if and .HasAvailableLocalFlags .HasParent}}

Flags:
{{.LocalFlags.FlagUsagesWrapped 110 | trimTrailingWhitespaces}}{{end}}
{{- if .HasAvailableSubCommands}}

Use "{{.CommandPath}} [command] --help" for more about a command.{{end}}
`
