package config

import (
	"errors"
	"strings"
	"testing"
)

func TestUnset(t *testing.T) {
	p := newParams(t, map[string]string{"timeout": "7"})
	f := func(names, wantErr, timeout string, shared int) {
		t.Helper()
		err := p.UnsetFrom(Caller{}, strings.Fields(names))
		if (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %v, want %q", names, err, wantErr)
		}
		if got := get(t, p, "timeout"); got != timeout || len(p.Shared()) != shared {
			t.Errorf("%s: timeout is %s, and %v are shared", names, got, p.Shared())
		}
	}
	f("timeout", "", "7", 0)
	if err := p.Set(pairs("timeout|9|slowlog-max-len|5|requirepass|secret")); err != nil {
		t.Fatal(err)
	}
	p.OnChange("slowlog-max-len", func(string) error { return errors.New("not now") })
	f("timeout nonesuch", "for CONFIG UNSET - 'nonesuch'", "9", 3)
	f("timeout databases", "CONFIG UNSET failed (possibly related to argument 'databases')", "9", 3)
	f("timeout slowlog-max-len", "not now", "9", 3)
	f("timeout requirepass", "anybody could log in", "9", 3)
	if err := p.Set(pairs("requirepass|")); err != nil {
		t.Fatal(err)
	}
	f("TIMEOUT requirepass", "", "7", 1)
}

func TestUnsetGivesWhatARestartWould(t *testing.T) {
	p := NewParams(load(t, Options{File: source(t, "timeout: 1\n"), Flags: commandLine(t, "--slowlog-max-len", "2")}))
	err := errors.Join(p.Set(pairs("timeout|3|slowlog-max-len|4")), p.Rewrite(), p.Set(pairs("timeout|5")),
		p.UnsetFrom(Caller{}, []string{"timeout", "slowlog-max-len"}))
	if timeout, length := get(t, p, "timeout"), get(t, p, "slowlog-max-len"); err != nil || timeout != "3" || length != "2" {
		t.Errorf("timeout %s, slowlog-max-len %s: %v", timeout, length, err)
	}
}
