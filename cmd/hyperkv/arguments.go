package main

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"hyperkv/internal/config"
)

// arguments puts a command line into cobra's form. Where a server is started, or its configuration
// shown, it may be that of redis-server: a configuration file first, "-" for one on standard input,
// and settings with their values behind them.
func arguments(root *cobra.Command, args []string) []string {
	if len(args) == 0 {
		return args
	}
	isCommand := func(word string) bool {
		return word == "help" || strings.HasPrefix(word, cobra.ShellCompRequestCmd) ||
			slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == word })
	}
	var before []string
	switch first := args[0]; {
	case first == "--version" || first == "-v":
		return append([]string{"version"}, args[1:]...)
	case first == "serve":
		before, args = args[:1:1], args[1:]
	case first == "config" && len(args) > 1 && args[1] == "show":
		before, args = args[:2:2], args[2:]
	case first == cliCommand:
		return args
	case isCommand(first):
		return config.JoinSwitches(args)
	}
	if len(args) > 0 && namesFile(args[0], isCommand) {
		path := args[0]
		if path == "-" {
			path = "/dev/stdin"
		}
		before, args = append(before, "--config="+path), args[1:]
	}
	return append(before, config.Arguments(args, isCommand)...)
}

// namesFile tells a configuration file from a flag and from a misspelt command.
func namesFile(word string, isCommand func(string) bool) bool {
	if word == "-" {
		return true
	}
	if word == "" || word[0] == '-' || isCommand(word) {
		return false
	}
	info, err := os.Stat(word)
	return strings.ContainsAny(word, `./\`) || err == nil && !info.IsDir()
}
