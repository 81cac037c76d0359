package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// conf writes files, given as name and text in turn, and returns the path of the first.
func conf(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		text := strings.ReplaceAll(files[i+1], "DIR", dir)
		if err := os.WriteFile(filepath.Join(dir, files[i]), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, files[0])
}

func mustReadRedisConf(t *testing.T, path string) *RedisConf {
	t.Helper()
	c, err := ReadRedisConf(path)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRedisConf(t *testing.T) {
	path := conf(t, "redis.conf", `# a comment
port 7000
BIND 127.0.0.1 -::1
syslog-enabled yes
daemonize yes
dir /var/lib/redis
maxmemory 2gb
jemalloc-bg-thread yes
requirepass "pass \"word\" ${HOME}"
save 900 1
save 300 10
client-output-buffer-limit normal 0 0 0
client-output-buffer-limit replica 512mb 64mb 60
client-output-buffer-limit pubsub 32mb 8mb 60
hash-max-ziplist-entries 128
appendonly no
appendfsync everysec
always-show-logo yes
set-proc-title yes
rename-command CONFIG ""
user alice on
slowlog-max-len many
include DIR/more/*.conf
include DIR/other.conf
`, "other.conf", "appendonly yes\r\nappenddirname \"my log\"\n")
	c, err := ReadRedisConf(path)
	if err != nil {
		t.Fatal(err)
	}
	f := func(name, want string) {
		t.Helper()
		if have := c.Value(name, "preset"); have != want {
			t.Errorf("%s is %q, want %q", name, have, want)
		}
	}
	f("dir", "/var/lib/redis")
	f("appendonly", "yes")
	f("appenddirname", "my log")
	f("dbfilename", "preset")
	f("hash-max-listpack-entries", "128")
	text, notes, err := c.YAML()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"port: 7000", `host: "127.0.0.1 -::1"`, "#! syslog_enabled: yes", "#! daemonize: yes", "#! data_dir: /var/lib/redis",
		"max_memory: 2147483648", `auth_password: "pass \"word\" $${HOME}"`,
		"save: 900 1 300 10", "users: user alice on",
		"client_output_buffer_limit: normal 0 0 0 slave 536870912 67108864 60 pubsub 33554432 8388608 60",
		"hash_max_listpack_entries: 128", "aof_enabled: yes", "aof_fsync_policy: everysec", "#! slowlog_max_len: many",
		"always_show_logo: yes # has no effect in this version", "appenddirname: my log",
	} {
		if !strings.Contains("\n"+text, "\n"+line+"\n") {
			t.Errorf("no line %q in\n%s", line, text)
		}
	}
	if strings.Contains(text, "jemalloc") || strings.Contains(text, "set_proc_title") {
		t.Error("what makes no difference is written")
	}
	all := strings.Join(notes, "\n")
	for _, note := range []string{
		path + ":20: rename-command has no counterpart", path + ":4: syslog_enabled: ", path + ":5: daemonize: ",
		path + ":6: data_dir: ", path + ":22: slowlog_max_len: want a whole number",
	} {
		if !strings.Contains(all, note) {
			t.Errorf("no note %q in\n%s", note, all)
		}
	}
	if len(notes) != 5 {
		t.Errorf("%d notes:\n%s", len(notes), all)
	}
	// What was made of it is a configuration, with the same values.
	yaml := conf(t, "hyperkv.yaml", text)
	loaded, err := Load(Options{File: yaml})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	if loaded.Port != 7000 || loaded.AuthPassword != `pass "word" ${HOME}` || loaded.MaxMemory != 2<<30 || !loaded.AOFEnabled {
		t.Errorf("%+v", loaded)
	}
}

// Redis works in its dir, so other files of a redis.conf are looked for there, wherever the dir is named.
func TestRedisConfFilesAreInDir(t *testing.T) {
	dir := t.TempDir()
	file := conf(t, "redis.conf", "aclfile users.acl\ntls-cert-file certs/a.crt\ntls-key-file /k\nlogfile \"\"\ndir "+dir+"\n")
	f := func(what string, get func(string) string) {
		t.Helper()
		for name, want := range map[string]string{"aclfile": dir + "/users.acl", "tls-cert-file": dir + "/certs/a.crt", "tls-key-file": "/k", "logfile": ""} {
			if got := get(name); got != want {
				t.Errorf("%s: %s is %q, want %q", what, name, got, want)
			}
		}
	}
	c, err := Load(Options{File: file})
	if err != nil {
		t.Fatal(err)
	}
	p := NewParams(c)
	f("loaded", p.String)
	text, _, err := mustReadRedisConf(t, file).YAML()
	if err != nil {
		t.Fatal(err)
	}
	if c, err = Load(Options{File: conf(t, "hyperkv.yaml", text)}); err != nil {
		t.Fatal(err)
	}
	f("as YAML", NewParams(c).String)

	// One that CONFIG SET has named is where it was.
	if err := p.Set([]Pair{{"tls-key-file", "here.key"}}); err != nil {
		t.Fatal(err)
	}
	if err := p.Rewrite(); err != nil {
		t.Fatal(err)
	}
	if c, err = Load(Options{File: file}); err != nil {
		t.Fatal(err)
	}
	if got, want := NewParams(c).String("tls-key-file"), absolute("here.key"); got != want {
		t.Errorf("rewritten: %q, want %q", got, want)
	}
	// Without dir it is the working directory.
	if c, err = Load(Options{File: conf(t, "redis.conf", "aclfile users.acl\n")}); err != nil || NewParams(c).String("aclfile") != "users.acl" {
		t.Errorf("without dir: %v", err)
	}
}

// The file that Redis is shipped with becomes a configuration that can be loaded.
func TestRedisConfShipped(t *testing.T) {
	const shipped = "/etc/redis/redis.conf"
	c, err := ReadRedisConf(shipped)
	if err != nil {
		t.Skip(err)
	}
	text, notes, err := c.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Load(Options{File: conf(t, "hyperkv.yaml", text)}); err != nil {
		t.Errorf("%v\n%s", err, text)
	}
	for _, note := range notes {
		if strings.Contains(note, "no counterpart") {
			t.Error(note)
		}
	}
}

func TestRedisConfRefused(t *testing.T) {
	f := func(words string, files ...string) {
		t.Helper()
		path := conf(t, files...)
		if _, err := ReadRedisConf(path); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%q: %v, want %q", files, err, words)
		}
	}
	f("redis.conf:2: unbalanced quotes", "redis.conf", "port 1\nrequirepass \"x\n")
	f("redis.conf:1: include: ", "redis.conf", "include DIR/nonesuch.conf\n")
	f("more than 100 files", "redis.conf", "include DIR/redis.conf\n")
	f("redis.conf:2: requirepass: takes one value, not 3: a comment needs a line of its own", "redis.conf", "port 1\nrequirepass x # note\n")
	f("redis.conf:1: save: a comment needs a line of its own", "redis.conf", "save 900 1 # note\n")
	f("redis.conf:1: port: has no value", "redis.conf", "port\n")
	f("larger than", "redis.conf", strings.Repeat("# a comment\n", 100_000))
	if _, err := ReadRedisConf(filepath.Join(t.TempDir(), "none")); !os.IsNotExist(err) {
		t.Error(err)
	}
}

// A password that YAML cannot hold is not left out: the server would be open.
func TestRedisConfPasswordInAnotherCodePage(t *testing.T) {
	path := conf(t, "redis.conf", "# f\xfcr alle\nrequirepass w\xf6rd\n")
	if text, _, err := mustReadRedisConf(t, path).YAML(); err == nil || !strings.Contains(err.Error(), "redis.conf:2: auth_password: is not UTF-8") {
		t.Errorf("%v %q", err, text)
	}
	if c := load(t, Options{File: path}); c.AuthPassword != "w\xf6rd" || len(c.Warnings) != 2 || !strings.Contains(c.Warnings[0], "is not UTF-8") {
		t.Errorf("%q %q", c.AuthPassword, c.Warnings)
	}
}

// Without bind, a Redis serves everybody who has its password, and nobody else on other machines.
func TestRedisConfReach(t *testing.T) {
	f := func(text, hosts string, told bool, flags ...string) {
		t.Helper()
		path := conf(t, "redis.conf", "port 7000\n"+text)
		c := load(t, Options{File: path, Flags: commandLine(t, flags...)})
		if c.Host != hosts || (len(c.Warnings) > 0) != told || (c.Text("protected-mode") == "no") != strings.Contains(text+strings.Join(flags, " "), "protected-mode no") {
			t.Errorf("%q with %q: host %q, %q", text, flags, c.Host, c.Warnings)
		}
		if len(flags) > 0 {
			return
		}
		yaml, notes, err := mustReadRedisConf(t, path).YAML()
		if err != nil {
			t.Fatal(err)
		}
		if c := load(t, Options{File: conf(t, "hyperkv.yaml", yaml)}); c.Host != hosts || (len(notes) > 0) != told {
			t.Errorf("%q imported: host %q, %q", text, c.Host, notes)
		}
	}
	const local = "127.0.0.1 -::1"
	f("requirepass x\n", "* -::*", true)
	f("protected-mode no\n", "* -::*", true)
	f("protected-mode yes\n", local, true)
	f("", local, true)
	f("bind 0.0.0.0\n", local, true)
	f("bind 127.0.0.1\nprotected-mode yes\n", "127.0.0.1", false)
	f("bind 10.0.0.1\nrequirepass x\nprotected-mode yes\n", "10.0.0.1", false)
	f("bind 10.0.0.1\nprotected-mode no\n", "10.0.0.1", false)
	f("", "* -::*", true, "--requirepass", "x")
	f("", "* -::*", true, "--protected-mode", "no")
	f("bind 10.0.0.1\n", "10.0.0.1", false, "--requirepass", "x")
	f("requirepass x\n", "::1", false, "--bind", "::1")
}

// A redis.conf can be the configuration itself. What it says last counts, and mistakes have their lines.
func TestRedisConfAsConfiguration(t *testing.T) {
	path := conf(t, "redis.cfg", `port 7000
bind 127.0.0.1
include DIR/more
save 900 1
SAVE 300 10
client-output-buffer-limit normal 1 1 1
client-output-buffer-limit pubsub 2 2 2
requirepass "a #b"
`, "more", "port 7001\nworker-threads 3\n")
	c := load(t, Options{File: path, Flags: commandLine(t, "--loglevel", "warning")})
	if c.Port != 7001 || c.WorkerThreads != 3 || c.Text("save") != "900 1 300 10" || c.AuthPassword != "a #b" || c.LogLevel != "warning" ||
		c.ClientOutputBufferLimit.Normal.Hard != 1 || c.ClientOutputBufferLimit.PubSub.Hard != 2 {
		t.Errorf("%+v", c)
	}
	if got := c.Origin("port").String(); got != filepath.Join(filepath.Dir(path), "more")+":1" {
		t.Errorf("port is from %s", got)
	}
	got := mistakes(t, Options{File: conf(t, "redis.conf", "port x\nrename-command KEYS \"\"\nprot 1\ndaemonize yes\nmaxmemory 1gb # all\n")})
	want := []string{
		`redis.conf:1: port: want a whole number from 0 to 65535, not "x"`,
		`redis.conf:2: rename-command: is not available in this version; remove the line`,
		`redis.conf:3: prot: unknown setting; did you mean port? (` + NewerSettingAdvice + `)`,
		`redis.conf:4: daemonize: ` + DaemonRefused + `; remove the setting or set it to no`,
		`redis.conf:5: maxmemory: takes one value, not 3: a comment needs a line of its own, and a value with spaces needs quotes`,
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("%s", strings.Join(got, "\n"))
	}
}

// Names say little about files: what is in them tells.
func TestIsRedisConf(t *testing.T) {
	f := func(want bool, name, text string) {
		t.Helper()
		if got := IsRedisConf(conf(t, name, text)); got != want {
			t.Errorf("%s %q: %v", name, text, got)
		}
	}
	f(true, "redis.conf.txt", "# a comment\nport 6379\n")
	f(true, "REDIS.CONF", "# nothing\n")
	f(true, "redis.cfg", "bind 127.0.0.1 ::1\nsave \"\"\n")
	f(true, "6379", "include /etc/redis/redis.conf\n")
	f(false, "hyperkv.cfg", "port: 6379\nhost: ::1\n")
	f(false, "notes", "maxmemory\nis what we should set\n")
	f(false, "appendonly.aof", "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n")
	f(false, "dump.rdb", "REDIS0011\xfa\x00")
	f(false, "long", strings.Repeat("port 1\n", fileBytesMax))
}
