package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/tools/watch"
)

const helpOverview = `Type a command, such as SET greeting "hello world".

  help COMMAND   syntax and summary, as in: help set, help config get
  help @GROUP    all commands of a group
  5 COMMAND      run a command five times
  clear          clear the screen
  quit           leave; so do exit and Ctrl-D

Tab completes commands and options. Up and Ctrl-R search the history. Ctrl-C clears the line,
or stops SUBSCRIBE, MONITOR and a blocking command.

Groups:`

// helpWidth is the column at which the list of groups wraps.
const helpWidth = 80

// printHelp prints the overview, or the commands that a topic names: a command, a subcommand or a @group.
func printHelp(o Options, topic []string) error {
	table, err := o.Table()
	if err != nil {
		return err
	}
	var text strings.Builder
	if len(topic) == 0 {
		text.WriteString(helpOverview)
		column := len("Groups:")
		for _, group := range groups(table) {
			if column += 1 + len(group); column > helpWidth {
				text.WriteString("\n ")
				column = 2 + len(group)
			}
			text.WriteString(" " + group)
		}
	} else {
		commands := commandsOf(table, topic)
		if len(commands) == 0 {
			return fmt.Errorf(`no command or group is called "%s": "help" lists the groups`, watch.Printable(strings.Join(topic, " ")))
		}
		for _, c := range commands {
			describe(&text, c)
		}
	}
	_, err = io.WriteString(o.Out, text.String()+"\n")
	return err
}

func commandsOf(table *engine.Table, topic []string) []*engine.Command {
	named, _ := findCommand(table, topic)
	commands := slices.DeleteFunc(slices.Clone(table.All()), func(c *engine.Command) bool {
		return len(c.Subcommands) > 0 || !strings.EqualFold(groupOf(c), topic[0]) && (named == nil || c != named && c.Parent() != named)
	})
	slices.SortFunc(commands, func(a, b *engine.Command) int { return cmp.Compare(a.FullName(), b.FullName()) })
	return commands
}

func describe(text *strings.Builder, c *engine.Command) {
	name := strings.ToUpper(strings.ReplaceAll(c.FullName(), "|", " "))
	fmt.Fprintf(text, "\n  %s\n", strings.TrimSpace(name+" "+engine.Usage(c.Arguments())))
	for _, field := range [][2]string{
		{"summary", c.Summary}, {"complexity", c.Complexity}, {"since", c.Since}, {"replaced by", c.Replacement}, {"group", c.Group},
	} {
		if field[1] != "" {
			fmt.Fprintf(text, "  %s: %s\n", field[0], field[1])
		}
	}
}

func groupOf(c *engine.Command) string { return "@" + c.Group }

// groups returns the sorted names of all groups, each with its @.
func groups(table *engine.Table) (names []string) {
	for _, c := range table.All() {
		names = append(names, groupOf(c))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// findCommand returns the command or subcommand that words begin with, and the words after its name. The command is nil if there is none.
func findCommand(table *engine.Table, words []string) (c *engine.Command, rest []string) {
	if len(words) == 0 {
		return nil, nil
	}
	if c = table.Lookup([]byte(words[0])); c != nil && len(c.Subcommands) > 0 && len(words) > 1 {
		return c.Subcommand([]byte(words[1])), words[2:]
	}
	return c, words[1:]
}
