package importexport

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/config"
)

// Which data it is that a Redis would load, and of which form.
func TestSourceOfConf(t *testing.T) {
	const rdbFile, logFile = "REDIS0003\xff", "*1\r\n$4\r\nPING\r\n"
	const lonely = "file appendonly.aof seq 1 type b\n"
	f := func(conf string, files map[string]string, want string) {
		t.Helper()
		dir := t.TempDir()
		for name, text := range files {
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		path := filepath.Join(dir, "redis.conf")
		if err := os.WriteFile(path, []byte("dir "+dir+"\n"+conf), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := config.ReadRedisConf(path)
		if err != nil {
			t.Fatal(err)
		}
		s, err := sourceOfConf(c, reporter{})
		have := ""
		switch s := s.(type) {
		case *rdbFileSource:
			have = "rdb " + s.file.Path
		case *logSource:
			have = fmt.Sprintf("log %s %v", s.log.Name, s.truncated)
		default:
			have = fmt.Sprint(err)
		}
		if have = strings.ReplaceAll(have, dir, "DIR"); !strings.HasPrefix(have, want) {
			t.Errorf("%q with %v: %s, want %s", conf, files, have, want)
		}
	}
	both := map[string]string{"dump.rdb": rdbFile, "other.rdb": rdbFile, "appendonly.aof": logFile}
	f("", both, "rdb DIR/dump.rdb")
	f("dbfilename other.rdb\nappendonly no\n", both, "rdb DIR/other.rdb")
	f("appendonly yes\n", both, "log DIR/appendonly.aof true")
	f("appendonly yes\naof-load-truncated no\n", both, "log DIR/appendonly.aof false")
	f("appendonly yes\nappendfilename none.aof\n", both, "appendonly is yes, and there is neither DIR/appendonlydir/none.aof.manifest nor DIR/none.aof")
	f("appendonly yes\n", map[string]string{"appendonlydir/appendonly.aof.manifest": lonely, "appendonlydir/appendonly.aof": logFile, "appendonly.aof": logFile},
		"log DIR/appendonlydir/appendonly.aof.manifest true")
	f("appendonly yes\n", map[string]string{"appendonlydir/appendonly.aof.manifest": lonely, "appendonly.aof": logFile}, "log DIR/appendonly.aof true")
	f("appendonly yes\n", map[string]string{"appendonlydir/appendonly.aof.manifest": lonely}, "DIR/appendonlydir/appendonly.aof.manifest names a file that cannot be read")
	f("appendonly yes\n", map[string]string{"appendonlydir/appendonly.aof.manifest": "file x seq 1 type b\n", "appendonly.aof": logFile},
		"DIR/appendonlydir/appendonly.aof.manifest names a file that cannot be read")
	f("appendonly yes\nappenddirname a\nappendfilename b\n", map[string]string{"a/b.manifest": "file x seq 1 type i\n", "a/x": ""}, "log DIR/a/b.manifest true")
	// An RDB file that says of itself that commands follow is a log.
	f("", map[string]string{"dump.rdb": "REDIS0009\xfa\x0caof-preamble\xc0\x01\xff\x00\x00\x00\x00\x00\x00\x00\x00" + logFile}, "log DIR/dump.rdb true")
	f("", map[string]string{"dump.rdb": "REDIS0009\xfa\x0caof-preamble\xc0\x00\xff\x00\x00\x00\x00\x00\x00\x00\x00"}, "rdb DIR/dump.rdb")
}
