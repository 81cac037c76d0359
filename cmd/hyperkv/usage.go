package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/config"
)

// usageTemplate is cobra's without the flags of the root command, which are those of serve and would bury the commands.
const usageTemplate = `Usage:
  {{if and .HasAvailableSubCommands .HasParent .Runnable}}{{.UseLine}}
  {{end}}{{if .HasAvailableSubCommands}}{{.CommandPath}} [command]{{else}}{{.UseLine}}{{end}}
{{- if .HasExample}}

Examples:
{{.Example}}{{end}}
{{- if .HasAvailableSubCommands}}

Commands:{{range .Commands}}{{if (or .IsAvailableCommand (eq .Name "help"))}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{end}}
{{- if .HasParent}}{{range flagTopics .}}

{{.Title}}:
{{.Flags.FlagUsagesWrapped 110 | trimTrailingWhitespaces}}{{end}}{{end}}
{{- if .HasAvailableSubCommands}}

Use "{{.CommandPath}} [command] --help" for more about a command.{{end}}
`

func init() { cobra.AddTemplateFunc("flagTopics", flagTopics) }

// A flagTopic is a heading of a help text and the flags below it.
type flagTopic struct {
	Title string
	Flags *pflag.FlagSet
}

// generalTopic is the title of the flags that are no settings.
const generalTopic = "Flags"

// flagTopics groups the visible flags of a command. Settings go under their section of the configuration reference, in its order.
func flagTopics(cmd *cobra.Command) (topics []flagTopic) {
	titles := []string{generalTopic}
	for _, k := range config.Keys() {
		titles = append(titles, k.Section)
	}
	byTitle := map[string]*pflag.FlagSet{}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		title := topicOf(f)
		if byTitle[title] == nil {
			byTitle[title] = pflag.NewFlagSet(title, pflag.ContinueOnError)
			byTitle[title].SortFlags = cmd.Flags().SortFlags
		}
		byTitle[title].AddFlag(f)
	})
	for _, title := range titles {
		if flags := byTitle[title]; flags != nil {
			topics = append(topics, flagTopic{title, flags})
			delete(byTitle, title)
		}
	}
	return topics
}

// settingAnnotation is where config.AddFlags notes the setting of a flag.
const settingAnnotation = "hyperkv-setting"

func topicOf(f *pflag.Flag) string {
	for _, name := range f.Annotations[settingAnnotation] {
		for _, spelling := range []string{name, strings.TrimSuffix(name, "_file")} { // a secret may come from a file
			if k := config.Lookup(spelling); k != nil {
				return k.Section
			}
		}
	}
	return generalTopic
}

// A usageError is a command line that lacks an argument or has too many. It is reported with the command's usage.
type usageError struct {
	cmd *cobra.Command
	error
}

func (e usageError) printUsage(w io.Writer) {
	fmt.Fprintf(w, "\nUsage:\n  %s\n", e.cmd.UseLine())
	if e.cmd.HasExample() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", e.cmd.Example)
	}
	fmt.Fprintf(w, "\nRun \"%s --help\" for more.\n", e.cmd.CommandPath())
}

// explainArguments makes a usageError of wrong arguments and missing required flags, for all commands below parent.
func explainArguments(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		explainArguments(cmd)
		check := cmd.Args
		if check == nil {
			continue
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err != nil {
				err = argumentsError(cmd, check, args, err)
			} else if err = cmd.ValidateRequiredFlags(); err == nil {
				return nil
			}
			return usageError{cmd, err}
		}
	}
}

// argumentsError names the first missing argument as the command's usage line does. Any other error stays.
func argumentsError(cmd *cobra.Command, check cobra.PositionalArgs, args []string, err error) error {
	names := strings.Fields(cmd.Use)[1:]
	for n := len(args) + 1; n <= len(names); n++ {
		if check(cmd, make([]string, n)) == nil {
			return fmt.Errorf("missing %s", strings.Join(names[len(args):n], " and "))
		}
	}
	return err
}
