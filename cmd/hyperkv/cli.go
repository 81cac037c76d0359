package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/tools/cli"
	"hyperkv/internal/tools/datatools"
)

const (
	// cliCommand also runs when the binary is called as redis-cli, as by the health checks and probes of the image.
	cliCommand = "cli"
	// calledAsFlag is the hidden flag by which programArguments passes that name on.
	calledAsFlag = "called-as"
	// historyVariable and valkeyHistoryVariable name the history file, as they do for redis-cli and valkey-cli.
	historyVariable, valkeyHistoryVariable = "REDISCLI_HISTFILE", "VALKEYCLI_HISTFILE"
	// stdinBytesMax bounds the argument that -x reads. A longer input is refused.
	stdinBytesMax = 1 << 30
)

// cliFlags are the flags of "hyperkv cli", named as those of redis-cli.
type cliFlags struct {
	reachFlags
	options                    cli.Options
	resp2, lastFromStdin, scan bool
	json, version              bool // json: either flag for JSON was given
	pattern, script            string
	intervalSecs, timeoutSecs  float64
}

func newCLICommand() *cobra.Command {
	f := &cliFlags{}
	cmd := &cobra.Command{
		Use:   cliCommand + " [flags] [COMMAND [ARGUMENT...]]",
		Short: "Send commands to a server, at a prompt or from a script",
		Long: `Send commands to a server, as redis-cli does.

With a COMMAND, print its reply and exit. Flags go before the COMMAND: everything after it is an
argument. Without a COMMAND, open a prompt with history, completion and hints, or run each line
of standard input if that is not a terminal.

The exit code is 1 if the connection failed or any reply was an error. A command whose reply was
lost is never sent again. Called as redis-cli or valkey-cli, an error reply gives 1 only with -e.`,
		Example: `  hyperkv cli
  hyperkv cli SET greeting hello
  hyperkv cli -n 2 --json LRANGE jobs 0 -1
  hyperkv cli -x SET logo < logo.png
  hyperkv cli -e < commands.txt
  hyperkv cli --scan --pattern 'session:*'
  REDISCLI_AUTH=secret hyperkv cli -c -h db1 --user ops --tls`,
		RunE: func(cmd *cobra.Command, words []string) error {
			if f.version {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s %s (hyperkv %s)\n", cmp.Or(f.calledAs, cliNames[0]), engine.RedisVersion, engine.Version)
				return err
			}
			o, err := f.parse(cmd, words)
			if err != nil {
				return err
			}
			if err = cli.Run(cmd.Context(), o); errors.Is(err, cli.ErrReply) {
				return exitCode(1)
			}
			return err
		},
	}
	fs, o := cmd.Flags(), &f.options
	fs.SetInterspersed(false) // an argument may begin with a dash
	fs.SortFlags = false
	f.addWithShorthand(fs, "")
	fs.VarP((*decimalFlag)(&f.database), "db", "n", "Database number.")
	fs.BoolVarP(&o.FollowRedirects, "cluster-mode", "c", false, "Follow the MOVED and ASK redirects of a cluster.")
	fs.BoolVarP(&o.RESP3, "resp3", "3", false, "Use RESP3.")
	fs.BoolVarP(&f.resp2, "resp2", "2", false, "Use RESP2. This is the default, except for JSON output.")
	fs.Float64VarP(&f.timeoutSecs, "timeout", "t", 10, "Timeout for connecting and logging in, in `seconds`. 0 is none.")
	fs.BoolVarP(&f.lastFromStdin, "stdin", "x", false, "Read the last argument from standard input.")
	o.Repeat = 1
	fs.VarP((*decimalFlag)(&o.Repeat), "repeat", "r", "Run the command this many times. -1 is forever.")
	fs.Float64VarP(&f.intervalSecs, "interval", "i", 0, "Pause between repeated commands, in `seconds`.")
	fs.BoolVarP(&o.StopOnError, "exit-on-error", "e", false, "Stop at the first error reply, and print it to standard error.")
	f.addFormat(fs, "raw", cli.Raw, "Print values without types or quotes. This is the default if the output is not a terminal.")
	f.addFormat(fs, "no-raw", cli.Typed, "Print types and quotes, as on a terminal.")
	f.addFormat(fs, "json", cli.JSON, "Print each reply as a line of JSON.")
	f.addFormat(fs, "quoted-json", cli.QuotedJSON, `Like --json, but in ASCII, with escapes such as \xff for binary values.`)
	f.addFormat(fs, "csv", cli.CSV, "Print each reply as a line of CSV.")
	fs.BoolVar(&f.scan, "scan", false, "List the keys, using SCAN.")
	fs.StringVar(&f.pattern, "pattern", "*", "With --scan, list only the keys that match.")
	fs.Var((*countFlag)(&o.ScanCount), "count", "With --scan, the COUNT of each SCAN. Default: 1000.")
	fs.StringVar(&f.script, "eval", "", "Run the Lua script in this `file`. The words after the flags are KEY... [, ARGUMENT...].")
	fs.BoolVarP(&f.version, "version", "v", false, "Print the version.")
	fs.StringVar(&f.calledAs, calledAsFlag, "", "")
	fs.Lookup(calledAsFlag).Hidden = true
	return cmd
}

// addFormat adds the flag of an output format. As in redis-cli, the last of these flags counts.
func (f *cliFlags) addFormat(fs *pflag.FlagSet, name string, format cli.Format, usage string) {
	fs.BoolFunc(name, usage, func(text string) error {
		on, err := strconv.ParseBool(text)
		if on {
			f.options.Format, f.json = format, f.json || format == cli.JSON || format == cli.QuotedJSON
		}
		return err
	})
}

// A decimalFlag is a number whose leading zeros mean nothing. pflag would read -n 010 as database 8.
type decimalFlag int

func (d *decimalFlag) Type() string   { return "int" }
func (d *decimalFlag) String() string { return strconv.Itoa(int(*d)) }

func (d *decimalFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil {
		return errors.New("want a whole number")
	}
	*d = decimalFlag(n)
	return nil
}

// evalCommand returns the EVAL of a script's file. A comma among the words divides the keys from the arguments.
func evalCommand(file string, words []string) ([]string, error) {
	script, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("--eval: %w", err)
	}
	keys := len(words)
	if comma := slices.Index(words, ","); comma >= 0 {
		keys, words = comma, slices.Delete(words, comma, comma+1)
	}
	return append([]string{"EVAL", string(script), strconv.Itoa(keys)}, words...), nil
}

// parse turns the flags and the words after them into options.
func (f *cliFlags) parse(cmd *cobra.Command, words []string) (o cli.Options, err error) {
	fs := cmd.Flags()
	if words, err = f.takeConfigFile(fs, words); err != nil {
		return o, err
	}
	if o = f.options; fs.Changed("eval") {
		if f.lastFromStdin {
			return o, errors.New("--eval and -x exclude each other")
		}
		if words, err = evalCommand(f.script, words); err != nil {
			return o, err
		}
	}
	switch {
	case f.scan && len(words) > 0:
		return o, errors.New("--scan takes no command")
	case !f.scan && fs.Changed("pattern"), f.pattern == "":
		return o, errors.New("--pattern needs --scan and a pattern")
	case len(words) == 0 && (f.lastFromStdin || fs.Changed("repeat")):
		return o, usageError{cmd, errors.New("-x and -r need a COMMAND")}
	case f.resp2 && o.RESP3:
		return o, errors.New("-2 and -3 exclude each other")
	}
	if o.ConnectTimeout, err = seconds("-t", f.timeoutSecs); err != nil {
		return o, err
	}
	if o.Interval, err = seconds("-i", f.intervalSecs); err != nil {
		return o, err
	}
	if o.Server, o.Login, err = f.find(); err != nil {
		return o, err
	}
	o.In, o.Out, o.Err = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	if f.lastFromStdin {
		value, err := io.ReadAll(io.LimitReader(o.In, stdinBytesMax+1))
		if err != nil {
			return o, fmt.Errorf("-x: %w", err)
		} else if len(value) > stdinBytesMax {
			return o, errors.New("-x: standard input is longer than 1 GiB")
		}
		words = append(words, string(value))
	}
	if f.scan {
		o.ScanPattern = f.pattern
	}
	o.Command, o.Database, o.AsRedisCLI = words, f.database, f.calledAs != ""
	o.RESP3 = o.RESP3 || f.json && !f.resp2
	first := o.Server.TLS
	o.NodeTLS = func(address string) (*tls.Config, error) {
		if !f.tls.given() {
			return first, nil
		}
		return f.tls.config(address)
	}
	o.Table = sync.OnceValues(func() (*engine.Table, error) { return engine.NewTable(embedded.Families()...) })
	o.HistoryFile = historyFile()
	return o, nil
}

// takeConfigFile lets "-c FILE" name a configuration file, as it does for the other tools, although -c alone is
// the cluster mode of redis-cli. No command looks like a path.
func (f *cliFlags) takeConfigFile(fs *pflag.FlagSet, words []string) (rest []string, err error) {
	if !f.options.FollowRedirects || len(words) == 0 || fs.Changed("eval") ||
		!strings.Contains(words[0], "/") && !slices.Contains([]string{".yaml", ".yml", ".conf"}, filepath.Ext(words[0])) {
		return words, nil
	}
	f.options.FollowRedirects = false
	err = fs.Parse(append([]string{"--config"}, words...))
	return fs.Args(), err
}

func seconds(flag string, n float64) (time.Duration, error) {
	if !(n >= 0 && n <= math.MaxInt32) { // also refuses NaN
		return 0, fmt.Errorf("%s: want a number of seconds, such as 0.5 or 10", flag)
	}
	return time.Duration(n * float64(time.Second)), nil
}

// historyFile returns "" if there is no place for a history. The home of a server's user is its data directory, which is no such place.
func historyFile() string {
	if path := cmp.Or(os.Getenv(historyVariable), os.Getenv(valkeyHistoryVariable)); path != "" {
		return path
	}
	home, err := os.UserHomeDir()
	if err != nil || home == os.Getenv(config.EnvImageVolume) || datatools.IsDataDir(home) {
		return ""
	}
	return filepath.Join(home, ".hyperkv_history")
}
