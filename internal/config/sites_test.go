package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestSitePeers(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		c, err := FromMap(map[string]string{"site_peers": text})
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %s", text, err, want)
			}
		} else if got := fmt.Sprint(SitePeers(c.Text("site_peers"))); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
	f("", "map[]")
	f("2=b:7100, 3=[::1]:7100", "map[2:[b:7100] 3:[[::1]:7100]]")
	f("02=b1:7100,b2:7100 3=c:1 2=b3:7100", "map[2:[b1:7100 b2:7100 b3:7100] 3:[c:1]]")
	f("b:7100", "want a site's number from 1 to 255")
	f("256=b:7100", "want a site's number from 1 to 255")
	f("2=b", "want a host and its site_port")
	f("2=:7100", "want a host and its site_port")
}
