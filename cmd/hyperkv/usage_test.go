package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

func TestMissingArgumentsPrintTheUsage(t *testing.T) {
	f := func(command, args, want string) {
		t.Helper()
		out, errs, failed := hyperkv(t, strings.Fields(command+" "+args)...)
		if !failed || out != "" || !strings.HasPrefix(errs, "hyperkv: "+want) || !strings.Contains(errs, "\n\nUsage:\n  hyperkv "+command+" ") {
			t.Errorf("%s %s: %s%s", command, args, out, errs)
		}
	}
	f("check", "", "missing PATH\n")
	f("check", "a b", "accepts 1 arg")
	f("restore", "", "missing BACKUP and DIR\n")
	f("restore", "a", "missing DIR\n")
	f("convert", "a", `required flag(s) "to"`)
	f("backup", "", "missing DIR\n")
	f("backup", "a", "say where the backup goes")
	f("backup list", "", "missing ARCHIVE\n")
	f("backup prune", "a", "say what stays")
	f("cluster drain", "", "missing NODE\n")
	f("cluster move", "1", `required flag(s) "to"`)
	f("config", "nosuch", `unknown command "nosuch"`)
	f("import", "", "import what?")
	f("export", "", "export what?")
}

func TestServeHelpHasTopics(t *testing.T) {
	out, _, _ := hyperkv(t, "serve", "--help")
	topics, topic := map[string]string{}, ""
	for line := range strings.Lines(out) {
		if heading, ok := strings.CutSuffix(line, ":\n"); ok && line[0] != ' ' {
			topic = heading
		} else if len(line) > 8 && line[6:8] == "--" {
			topics[line[8:8+strings.IndexAny(line[8:], " [")]] = topic
		}
	}
	newServeCommand().Flags().VisitAll(func(f *pflag.Flag) {
		if topic, listed := topics[f.Name]; listed == f.Hidden || (topic == generalTopic) != (f.Name == "config") {
			t.Errorf("--%s is under %q", f.Name, topic)
		}
	})
	for flag, setting := range map[string]string{"port": "port", "auth-password-file": "auth_password", "disable-aof": "aof_enabled"} {
		if want := config.Lookup(setting).Section; topics[flag] != want {
			t.Errorf("--%s is under %q, not %q", flag, topics[flag], want)
		}
	}
}

// Every example of the help has flags that exist and the right number of arguments. None is run.
func TestExamplesParse(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		for line := range strings.Lines(cmd.Example) {
			line = line[strings.Index(line, "hyperkv")+len("hyperkv"):]
			line = line[:strings.IndexAny(line+"#", "#|<>")]
			args, err := testkit.Split(strings.TrimSpace(line))
			root := newRootCommand()
			var found *cobra.Command
			if err == nil {
				found, args, err = root.Find(arguments(root, args))
			}
			if err == nil {
				err = found.ParseFlags(args)
			}
			if err == nil {
				err = found.ValidateArgs(found.Flags().Args())
			}
			if err != nil {
				t.Errorf("hyperkv%s: %v", line, err)
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRootCommand())
	if out, _, _ := hyperkv(t, "--help"); !strings.Contains(out, "Examples:\n  hyperkv") {
		t.Errorf("no examples in\n%s", out)
	}
}
