package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLimitWithoutItsUnit(t *testing.T) {
	for _, name := range []string{"maxmemory", "maxmemory-clients", "storage_max_disk"} {
		for value, warns := range map[string]bool{"512": true, "512mb": false, "1mb": false, "0": false, "10%": false} {
			warnings := strings.Join(load(t, Options{Settings: map[string]string{name: value}}).Warnings, "\n")
			if strings.Contains(warnings, "is only 512 bytes") != warns || !warns && warnings != "" {
				t.Errorf("%s %s: %q", name, value, warnings)
			}
		}
	}
}

// Whichever way a configuration names the volume of the image, the data is in the same place.
func TestPathsInTheImage(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	volume := filepath.Join(root, "data")
	if err != nil || os.Mkdir(volume, 0o700) != nil || os.Mkdir(filepath.Join(root, "certs"), 0o700) != nil {
		t.Fatal("no folders", err)
	}
	t.Chdir(volume)
	f := func(environ []string, name, value, want string) {
		t.Helper()
		o := Options{Environ: environ}
		if value != "" {
			o.Settings = map[string]string{name: value}
		}
		if got := absolute(load(t, o).Text(name)); got != filepath.Join(root, want) {
			t.Errorf("%s %q is %s, want /%s", name, value, got, want)
		}
	}
	image := []string{EnvImageVolume + "=" + volume}
	for _, dir := range []string{"", "./", ".", "./data", "data", volume} {
		f(image, "data_dir", dir, "data")
	}
	f(image, "log_file", "data/log", "data/log")
	f(image, "log_file", "log", "data/log")
	f(image, "tls_cert", "certs/a.pem", "certs/a.pem")
	f(nil, "data_dir", "", "data/data")
}

// The active lines that the stock files of Redis 8 and Valkey 9 have beyond those of Redis 7.
func TestStockFilesOfNewerServers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "valkey.conf")
	text := "array-slice-size 4096\narray-sparse-kmax 10\narray-sparse-kmin 5\nrdb-version-check strict\nlog-format legacy\n" +
		"commandlog-execution-slower-than 77\ncommandlog-slow-execution-max-len 7\ncommandlog-request-larger-than 1048576\n" +
		"commandlog-large-request-max-len 128\ncommandlog-reply-larger-than 1048576\ncommandlog-large-reply-max-len 128\n" +
		"bind 127.0.0.1\npidfile /var/run/valkey_6379.pid\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := load(t, Options{File: path})
	if c.SlowlogMaxLen != 7 || c.SlowlogLogSlowerThan.Microseconds() != 77 || !c.PIDFileIsOptional() || len(c.Warnings) > 0 {
		t.Errorf("slow log %d, %v; optional PID file: %v; %q", c.SlowlogMaxLen, c.SlowlogLogSlowerThan, c.PIDFileIsOptional(), c.Warnings)
	}
}
