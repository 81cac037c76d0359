package sentinel

import (
	"net/netip"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

func TestHostCountsFromALookupUntilItHasLongLeft(t *testing.T) {
	p, began := startPort(t), time.Now()
	f := func(when string, now time.Time, want bool) {
		t.Helper()
		if p.hosts.expire(now); p.HasClientOn(netip.MustParseAddr("127.0.0.1")) != want {
			t.Errorf("%s: want %v", when, want)
		}
	}
	c := dial(t, p.address)
	c.expect("INFO", "status=ok")
	f("before a lookup", began, false)
	c.expect("SENTINEL MASTERS", "mymaster")
	c.expect("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "6379")
	f("connected", time.Now().Add(hostMemory), true)
	c.expect("QUIT", "OK")
	testkit.Eventually(t, "no clients", func() bool { return p.clientCount() == 0 })
	f("just left", began.Add(hostMemory/2), true)
	f("long left", time.Now().Add(hostMemory), false)
}
