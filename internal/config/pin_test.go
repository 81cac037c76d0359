package config

import (
	"maps"
	"strings"
	"testing"
)

func TestPeerPasswordsOutlastAChangeOfTheClientsPassword(t *testing.T) {
	f := func(settings map[string]string, want string) {
		t.Helper()
		maps.Copy(settings, map[string]string{"enable_clustering": "yes", "site_id": "1"})
		c, err := FromMap(settings)
		if err != nil {
			t.Fatal(err)
		}
		p := NewParams(c)
		c.PinPeerPasswords(p)
		if got := strings.Join([]string{p.String("cluster_password"), p.String("cluster_password_previous"), p.String("cluster_securing"), p.String("site_password")}, ","); got != want {
			t.Errorf("%v: %s, want %s", settings, got, want)
		}
	}
	f(map[string]string{}, ",,password,")
	f(map[string]string{"auth_password": "first"}, ",first,no,first")
	f(map[string]string{"auth_password": "first", "cluster_password": "nodes", "site_password": "sites"}, "nodes,,no,sites")
}
