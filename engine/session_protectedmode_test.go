package engine

import (
	"strings"
	"testing"

	"hyperkv/internal/config"
)

// In protected mode, nobody from elsewhere is the default user without a password.
func TestProtectedMode(t *testing.T) {
	f := func(addr string, unix bool, want bool, settings ...string) {
		t.Helper()
		all := map[string]string{}
		for i := 0; i < len(settings); i += 2 {
			all[settings[i]] = settings[i+1]
		}
		cfg, err := config.FromMap(all)
		if err != nil {
			t.Fatal(err)
		}
		e, err := New(Options{Config: cfg, Families: []Family{Transactions}})
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		l := e.NewLoop(0, func() {})
		defer l.Close()
		s, err := l.Open(nil, ConnInfo{RemoteAddr: addr, Unix: unix})
		if (err == nil) != want || err != nil && !strings.HasPrefix(err.Error(), "DENIED ") {
			t.Errorf("%s with %v: %v", addr, settings, err)
		}
		if s != nil {
			s.Closed(nil)
		}
	}
	const elsewhere = "192.0.2.1:5000"
	f(elsewhere, false, false)
	f(elsewhere, false, true, "protected_mode", "no")
	f(elsewhere, false, false, "protected_mode", "yes")
	f("127.0.0.1:5000", false, true, "protected_mode", "yes")
	f("[::1]:5000", false, true, "protected_mode", "yes")
	f("", true, true, "protected_mode", "yes")
	f(elsewhere, false, true, "protected_mode", "yes", "auth_password", "x")
	f(elsewhere, false, true, "protected_mode", "yes", "users", "user default on >x")
	f(elsewhere, false, false, "protected_mode", "yes", "users", "user other on >x")
}
