package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A judge writes every setting that it has, the hidden ones too, and HyperKV reads the file.
func TestReadsEverySettingThatTheJudgesWrite(t *testing.T) {
	for _, variable := range []string{"REDIS8", "VALKEY9"} {
		t.Run(variable, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "server.conf")
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			judge := testkit.Connect(t, testkit.StartFromFile(t, variable, path))
			testkit.Must(t, judge, "DEBUG", "CONFIG-REWRITE-FORCE-ALL")
			if c := load(t, Options{File: path}); c.Origin("lazyfree-lazy-user-del").Line == 0 {
				t.Error("the file lacks the settings that are at their defaults")
			}
		})
	}
}

func TestNewerSettingsSayWhyTheyHaveNoEffect(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		c := load(t, Options{File: conf(t, "valkey.conf", "bind 127.0.0.1\n"+line+"\n")})
		if got := strings.Join(c.Warnings, "\n"); !strings.Contains(got, "has no effect: "+want) {
			t.Errorf("%s: %q", line, got)
		}
	}
	f("slot-migration-max-failover-repl-bytes -1", "the cluster moves shards")
	f("rdma-bind 192.0.2.1 192.0.2.2", "this version has no RDMA")
	f("lua-enable-insecure-api yes", "scripts always have")
	f("hash-seed abc", "a SCAN cursor")
	got := mistakes(t, Options{File: conf(t, "valkey.conf", "rdma-port 6379\nquantum-depth 3\n")})
	if len(got) != 2 || !strings.Contains(got[0], "RDMA clients is not available") ||
		got[1] != "valkey.conf:2: quantum-depth: unknown setting ("+NewerSettingAdvice+")" {
		t.Errorf("%q", got)
	}
}

func TestRedisVersion(t *testing.T) {
	for text, want := range map[string]string{
		"8.8.0": "8.8.0", "8.10": "8.10.0", "8": "8.0.0", "": "", "8.": "", "v8": "", "8.8.0.1": "", "8.256": "", "+8": "", "8.8.0\r\nrole:x": "",
	} {
		c, err := FromMap(map[string]string{"redis_version": text})
		if (err != nil) != (want == "") || err == nil && c.RedisVersion != want {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	// YAML would take this for the number 8.1.
	if c := load(t, Options{File: conf(t, "hyperkv.yaml", "redis_version: 8.10\n")}); c.RedisVersion != "8.10.0" {
		t.Errorf("8.10 in YAML is %s", c.RedisVersion)
	}
}
