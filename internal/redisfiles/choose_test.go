package redisfiles

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// rdbAt is an RDB file of strings, each written as key=value.
func rdbAt(seconds int, pairs ...string) string {
	file := "REDIS0003" + string(rdb.AuxField("ctime", fmt.Sprint(seconds)))
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		file += fmt.Sprintf("\x00%c%s%c%s", len(key), key, len(value), value)
	}
	return file + "\xff"
}

func command(line string) string {
	return string(resp.AppendCommandString(nil, strings.Fields(line)...))
}

func TestChoose(t *testing.T) {
	const dump, log, undecided = "dump.rdb", "appendonly.aof", "unranked"
	base := rdbAt(1000, "a=1")
	for _, c := range []struct {
		name, aof, rdb, appendonly string
		aofWritten                 int64 // 0 for a fresh copy
		loaded, warning            string
	}{
		{"a new key", base, rdbAt(1001, "a=1", "b=1"), "", 0, dump, "later writes"},
		{"a new value", base + command("SET a 2"), rdbAt(1001, "a=3"), "", 0, dump, "later writes"},
		{"an earlier value", base + command("SET a 2") + command("SET a 3"), rdbAt(2000, "a=2"), "", 0, log, undecided},
		{"a renamed key", base + command("RENAME a b"), rdbAt(2000, "b=1"), "", 0, log, undecided},
		{"a script", base + command("EVAL text 0"), rdbAt(2000, "b=1"), "", 0, log, undecided},
		{"a later base", base, rdbAt(999, "b=1"), "", 1, log, ""},
		{"a later timestamp", base + "#TS:2001\r\n" + command("INCR a"), rdbAt(2000, "b=1"), "", 1000, log, ""},
		{"a base without a time", command("SET a 1"), rdbAt(2000, "b=1"), "", 0, log, undecided},
		{"a dump that is cut short", base, strings.TrimSuffix(rdbAt(2000, "b=1"), "\xff"), "", 0, log, undecided},
		{"a counter, with file times", base + command("INCR a"), rdbAt(2000, "a=9"), "", 1000, log, undecided},
		{"a counter, with false file times", base + command("INCR a"), rdbAt(2000, "a=1"), "", 1, log, undecided},
		{"an abandoned AOF that is asked for", base, rdbAt(2000, "b=1"), "yes", 0, log, "out of date"},
		{"an old dump that is asked for", base, rdbAt(999, "b=1"), "no", 0, dump, "out of date"},
		{"a current AOF that is asked for", base, rdbAt(2000, "a=1"), "yes", 0, log, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir := t.TempDir()
			must(os.WriteFile(filepath.Join(dir, log), []byte(c.aof), 0o600))
			must(os.WriteFile(filepath.Join(dir, dump), []byte(c.rdb), 0o600))
			if c.aofWritten != 0 {
				must(os.Chtimes(filepath.Join(dir, log), time.Time{}, time.Unix(c.aofWritten, 0)))
			}
			settings := map[string]string{"data_dir": dir}
			if c.appendonly != "" {
				settings["aof_enabled"] = c.appendonly
			}
			cfg, err := config.FromMap(settings)
			must(err)
			found, err := Find(cfg)
			must(err)
			var out strings.Builder
			loaded, unranked := found.Choose(t.Context(), slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn})))
			said := out.String()
			if unranked != "" {
				said += fmt.Sprintln(undecided, loaded.Path, unranked)
			}
			namesBoth := strings.Contains(said, dump) && strings.Contains(said, log)
			if filepath.Base(loaded.Path) != c.loaded || !strings.Contains(said, c.warning) || namesBoth != (c.warning != "") {
				t.Errorf("%s is loaded: %s", loaded.Path, said)
			}
		})
	}
}
