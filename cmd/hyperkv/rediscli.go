package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/remote"
)

// cliCommand is the hidden command that stands in for redis-cli in the image, whose health checks and probes name it.
const cliCommand = "redis-cli"

// cliPatience is how long the server may be silent.
const cliPatience = time.Minute

func newCLICommand() *cobra.Command {
	var (
		flags    reachFlags
		database int
		noRaw    bool
	)
	cmd := &cobra.Command{
		Use: cliCommand + " [flags] COMMAND [ARGUMENT...]", Short: "Send one command and print its reply", Hidden: true,
		Long: "Sends one command and prints its reply, as redis-cli does for a health check. An error reply ends with exit code 1.",
		RunE: func(cmd *cobra.Command, words []string) error {
			if len(words) == 0 {
				return errors.New(`this redis-cli has no prompt: name a command, as in "redis-cli ping", or use the console`)
			}
			server, who, err := flags.find()
			if err != nil {
				return err
			}
			reply, err := remote.AskOnce(cmd.Context(), server, who, cliPatience, database, words)
			if err != nil {
				return fmt.Errorf("%s: %w", server.Address, err)
			}
			if noRaw {
				fmt.Fprintln(cmd.OutOrStdout(), reply)
			} else {
				remote.PrintRaw(cmd.OutOrStdout(), reply)
			}
			if reply.Err() != nil {
				return exitCode(1)
			}
			return nil
		},
	}
	fs := cmd.Flags()
	fs.SetInterspersed(false) // an argument may begin with a dash
	flags.add(fs)
	fs.IntVarP(&database, "db", "n", 0, "Number of the database.")
	fs.BoolVar(&noRaw, "no-raw", false, "Show the types of replies.")
	fs.Bool("raw", true, "Print replies as they are. This is the default.")
	fs.BoolP("exit-on-error", "e", true, "End with exit code 1 after an error reply. This is the default.")
	return cmd
}
