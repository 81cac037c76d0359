package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestVariablesOfOtherImages(t *testing.T) {
	dir := t.TempDir()
	secret, conf := filepath.Join(dir, "secret"), filepath.Join(dir, "redis.conf")
	for path, text := range map[string]string{secret: "HUSH\n", conf: "requirepass old\nport 1\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// want is SETTING=VALUE, or else a part of a mistake or, behind "warning: ", of a warning.
	file, image := "", EnvImageVolume+"=/data"
	f := func(variables, flags, want string) {
		t.Helper()
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		AddFlags(fs)
		if err := fs.Parse(Arguments(strings.Fields(flags), func(string) bool { return false })); err != nil {
			t.Fatal(err)
		}
		c, err := Load(Options{File: file, Flags: fs, Environ: append(strings.Split(variables, ";"), image)})
		name, value, isSetting := strings.Cut(want, "=")
		warning, isWarning := strings.CutPrefix(want, "warning: ")
		switch {
		case err != nil && (isSetting || isWarning || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "HUSH")):
			t.Errorf("%s %s: %v, want %s", variables, flags, err, want)
		case err != nil:
		case isSetting && c.Text(name) != value:
			t.Errorf("%s %s: %s is %q, want %q", variables, flags, name, c.Text(name), value)
		case !isSetting && (!isWarning || !strings.Contains(strings.Join(c.Warnings, "\n"), warning)):
			t.Errorf("%s %s: only %q, want %s", variables, flags, c.Warnings, want)
		}
	}
	for _, name := range []string{"REDIS_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS", "KEYDB_EXTRA_FLAGS"} {
		f(name+"=--requirepass HUSH", "", "auth_password=HUSH")
		f(name+`="--appendonly no  --requirepass HUSH"`, "--requirepass other", "auth_password=HUSH")
		f(name+"=--save 60 1\n--port=7", "--save 900 2", "save=900 2 60 1")
		f(name+`=--save ""`, "--save 900 2", "save=")
		f(name+"= ", "", "auth_password=")
		f(name+"=--requirepass 'HUSH'", "", name+": a value is in quotation marks")
		f(name+"=--requirepass HUSH HUSH", "", name+": want only settings")
		f(name+"=--requirepass a -HUSH", "", name+": want only settings")
		f(name+"=--requirepass", "", name+": want only settings")
		f(name+"=/etc/redis.conf", "", name+": want only settings")
		f(name+"=--loadmodule a.so", "", name+": unknown setting --loadmodule")
		f(name+"=--port x", "", "--port in "+name)
	}
	for _, prefix := range []string{"REDIS_", "VALKEY_", "KEYDB_"} {
		f(prefix+"PASSWORD=HUSH", "", "auth_password=HUSH")
		f(prefix+"PASSWORD=", "", "auth_password=")
		f(prefix+"PASSWORD_FILE="+secret, "", "auth_password=HUSH")
		f(prefix+"PASSWORD_FILE="+secret+"-none", "", prefix+"PASSWORD_FILE")
		f(prefix+"PASSWORD=HUSH", "--requirepass other", "warning: "+prefix+"PASSWORD has no effect")
		f(prefix+"PASSWORD=HUSH;HYPERKV_AUTH_PASSWORD=other", "", "auth_password=other")
		f(prefix+"PASSWORD=HUSH", "--requirepass=", "the server would be open")
		f(prefix+"PRIMARY_PASSWORD_FILE="+secret, "", "masterauth=HUSH")
		f(prefix+"PORT_NUMBER=7;"+prefix+"PORT=tcp://127.0.0.1:8;"+prefix+"REPLICATION_MODE=master;"+prefix+"TLS_ENABLED=no", "", "port=7")
		f(prefix+"AOF_ENABLED=no", "", "aof_enabled=no")
		for _, refused := range []string{"REPLICATION_MODE=slave", "TLS_ENABLED=yes", "DISABLE_COMMANDS=FLUSHALL", "ALLOW_REMOTE_CONNECTIONS=no"} {
			f(prefix+refused, "", "does not read this variable")
		}
	}
	f("REDIS_PASSWORD=HUSH;VALKEY_PASSWORD_FILE="+secret, "", "auth_password=HUSH")
	f("REDIS_PASSWORD=HUSH;VALKEY_PASSWORD=other", "", "VALKEY_PASSWORD: differs from REDIS_PASSWORD")
	file = conf
	f("REDIS_PASSWORD=HUSH", "", "auth_password=HUSH")
	f("REDIS_ARGS=--port 7", "", "port=7")
	file, image = "", "OUTSIDE=yes"
	f("REDIS_PASSWORD=HUSH;REDIS_ARGS=--requirepass HUSH;REDIS_TLS_ENABLED=yes", "", "auth_password=")
	f("REDIS_PASSWORD=HUSH", "", "warning: REDIS_PASSWORD is read only in the container image")
}
