package config

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// utf16 is a text as an editor writes it in UTF-16.
func utf16(t testing.TB, order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	t.Helper()
	out, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// written is a text in all the ways in which systems and editors save it.
func written(t testing.TB, text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"as it is": text, "mark": "\ufeff" + text, "CRLF": windows, "mark, CRLF": "\ufeff" + windows, "CR": strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16LE, mark": utf16(t, unicode.LittleEndian, unicode.UseBOM, windows), "UTF-16BE, mark": utf16(t, unicode.BigEndian, unicode.UseBOM, text),
	}
}

// All files that a person writes are understood in all of them.
func TestEncodingsOfFiles(t *testing.T) {
	for name, text := range written(t, "auth_password: \"sésam\"\nport: 7000\n") {
		if c := load(t, Options{File: source(t, text)}); c.Port != 7000 || c.AuthPassword != "sésam" {
			t.Errorf("YAML, %s: %d %q", name, c.Port, c.AuthPassword)
		}
	}
	for name, text := range written(t, "requirepass sésam\nport 7000\n# the end\n") {
		path := conf(t, "redis.txt", text)
		if c := load(t, Options{File: path}); c.Port != 7000 || c.AuthPassword != "sésam" {
			t.Errorf("redis.conf, %s: %d %q", name, c.Port, c.AuthPassword)
		}
		if yaml, _, err := mustReadRedisConf(t, path).YAML(); err != nil || !strings.Contains(yaml, "port: 7000\n") || !strings.Contains(yaml, "sésam") {
			t.Errorf("import, %s: %s", name, yaml)
		}
	}
	for _, lines := range []string{"sésam", "sésam\n", "sésam\n\n", "\nsésam\n\n\n", " \nsésam\n  \n"} {
		for name, text := range written(t, lines) {
			if c := load(t, Options{Environ: []string{"HYPERKV_AUTH_PASSWORD_FILE=" + conf(t, "password", text)}}); c.AuthPassword != "sésam" {
				t.Errorf("%q, %s: %q", lines, name, c.AuthPassword)
			}
		}
	}
	// A password may be bytes of any kind, and have spaces.
	if c := load(t, Options{Environ: []string{"HYPERKV_AUTH_PASSWORD_FILE=" + conf(t, "password", " \xe9\xff \n")}}); c.AuthPassword != " \xe9\xff " {
		t.Errorf("%q", c.AuthPassword)
	}
}

func TestFilesThatAreNoText(t *testing.T) {
	f := func(name, text, want string) {
		t.Helper()
		path := conf(t, name, text)
		if got := mistakes(t, Options{File: path}); len(got) != 1 || got[0] != want {
			t.Errorf("%q", got)
		}
		got := mistakes(t, Options{Settings: map[string]string{"auth_password_file": path}})
		if len(got) != 1 || !strings.HasSuffix(got[0], "it has NUL bytes: save it as UTF-8") {
			t.Errorf("%q", got)
		}
	}
	f("x.yaml", "port: 1\x00\n", "x.yaml: the configuration file is no text, since it has NUL bytes: save it as UTF-8")
	f("y.conf", utf16(t, unicode.LittleEndian, unicode.IgnoreBOM, "port 1\n"), "y.conf: the configuration file is no text, since it has NUL bytes: save it as UTF-8")
	f("x.conf", "\xff\xfep\x00o\x00r", "x.conf: the configuration file is no text, since it has NUL bytes: save it as UTF-8")

	if got := mistakes(t, Options{Settings: map[string]string{"auth_password_file": conf(t, "empty", "\ufeff\r\n")}}); !strings.HasSuffix(got[0], "is empty") {
		t.Errorf("%q", got)
	}
	if got := mistakes(t, Options{Settings: map[string]string{"auth_password_file": t.TempDir()}}); !strings.HasSuffix(got[0], "is a directory") {
		t.Errorf("%q", got)
	}
}

// A pipe has no size to look at.
func TestFileFromPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := w.WriteString("port 7000\n"); err != nil {
		t.Fatal(err)
	}
	w.Close()
	path := filepath.Join("/dev/fd", strconv.FormatUint(uint64(r.Fd()), 10))
	if _, err := os.Stat(path); err != nil {
		t.Skip("no /dev/fd here")
	}
	if c := load(t, Options{File: path}); c.Port != 7000 {
		t.Errorf("port %d", c.Port)
	}
}
