package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	serverfamily "hyperkv/engine/server"
	"hyperkv/internal/config"
)

// newManCommand writes the manual: a page for each command of the command line, one of the
// settings, and one of the server's commands.
func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Short: "Write the man pages into DIR/man1, man5 and man7", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			commands, err := serverCommandsPage()
			if err != nil {
				return err
			}
			for _, p := range append(commandLinePages(cmd.Root()), settingsPage(), commands) {
				p.heading("See also")
				p.line(strings.Join(slices.DeleteFunc([]string{"hyperkv(1)", "hyperkv.yaml(5)", "hyperkv-commands(7)"},
					func(other string) bool { return other == p.reference() }), ", "))
				dir := filepath.Join(args[0], fmt.Sprint("man", p.section))
				if err := os.MkdirAll(dir, 0o755); err != nil {
					return err
				}
				if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(p.name, ".", p.section)), []byte(p.roff.String()), 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// commandLinePages are the page of a command, and those of all below it.
func commandLinePages(cmd *cobra.Command) []*manPage {
	p := newManPage(pageName(cmd), 1, cmd.Short)
	p.heading("Synopsis")
	if cmd.Runnable() {
		p.paragraphs(cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		p.paragraphs(cmd.CommandPath() + " COMMAND")
	}
	if cmd.Long != "" {
		p.heading("Description")
		p.paragraphs(cmd.Long)
	}
	pages := []*manPage{p}
	if cmd.HasAvailableSubCommands() {
		p.heading("Commands")
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			p.entry(pageName(sub)+"(1)", sub.Short)
			pages = append(pages, commandLinePages(sub)...)
		}
	}
	// The flags of the root are those of serve, which has a page.
	if cmd.HasParent() && (cmd.HasAvailableLocalFlags() || cmd.HasAvailableInheritedFlags()) {
		p.heading("Options")
		describe := func(f *pflag.Flag) { describeFlag(p, f) }
		cmd.InheritedFlags().VisitAll(describe)
		for _, topic := range flagTopics(cmd) {
			if topic.Title != generalTopic {
				p.subheading(topic.Title)
			}
			topic.Flags.VisitAll(describe)
		}
	}
	if cmd.HasExample() {
		p.heading("Examples")
		p.verbatim(cmd.Example)
	}
	return pages
}

func describeFlag(p *manPage, f *pflag.Flag) {
	if f.Hidden {
		return
	}
	value, usage := pflag.UnquoteUsage(f)
	term := strings.TrimSpace("--" + f.Name + " " + value)
	if f.Shorthand != "" {
		term = "-" + f.Shorthand + ", " + term
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	p.entry(term, usage)
}

// settingsPage has the settings that act.
func settingsPage() *manPage {
	p := newManPage("hyperkv.yaml", 5, "HyperKV configuration file")
	p.heading("Description")
	p.paragraphs(`The service reads /etc/hyperkv/hyperkv.yaml, which has one line "name: value" for each setting that differs from
its default. An environment variable, such as HYPERKV_MAX_MEMORY, overrides the file. A flag, such as --max-memory, overrides both.

"hyperkv check FILE" lists the errors in a file. "hyperkv config docs" prints the full reference, including the Redis settings that have no effect.`)
	section := ""
	for _, k := range config.Keys() {
		if k.Effect != config.Acts || k.Hidden {
			continue
		}
		if k.Section != section {
			section = k.Section
			p.heading(section)
		}
		meaning := k.Meaning + " Values: " + k.Type() + "."
		if k.Default != "" {
			meaning += " Default: " + k.Default + "."
		}
		p.entry(k.Name, strings.ReplaceAll(meaning, "`", ""))
	}
	return p
}

var markdownLink = regexp.MustCompile(`\[([^\[\]]+)\]\([^()\s]+\)`)

// serverCommandsPage is docs/commands.md as a manual page.
func serverCommandsPage() (*manPage, error) {
	table, err := engine.NewTable(embedded.Families()...)
	if err != nil {
		return nil, err
	}
	var reference strings.Builder
	if err := serverfamily.WriteReference(&reference, table); err != nil {
		return nil, err
	}
	p := newManPage("hyperkv-commands", 7, "HyperKV command reference")
	plain := strings.NewReplacer("`", "", "- **", "- ", "**:", ":").Replace(markdownLink.ReplaceAllString(reference.String(), "$1"))
	for block := range strings.SplitSeq(strings.TrimSpace(plain), "\n\n") {
		switch mark, text, _ := strings.Cut(block, " "); mark {
		case "#":
			p.heading("Description")
		case "##":
			p.heading(text)
		case "###", "####":
			p.subheading(text)
		case "-":
			for item := range strings.SplitSeq(text, "\n- ") {
				p.bullet(item)
			}
		default:
			p.paragraphs(block)
		}
	}
	return p, nil
}
