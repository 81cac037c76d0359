package server_test

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestATenantHasAShareOfTheScriptCache(t *testing.T) {
	s, neighbour, shop := serveTenant(t)
	const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	testkit.Must(t, neighbour, "EVAL", "return 1", "0")
	for range 2 {
		if n := shop.untilOOM(30, "SCRIPT LOAD --#"+page); n != 10 {
			t.Errorf("%d scripts were loaded", n)
		}
		if shop.untilOOM(600, "EVAL --small# 0")+shop.untilOOM(50, "EVAL --large#"+page+" 0") != 650 {
			t.Error("EVAL was refused")
		}
		if bytes := s.SourceBytes.Load(); bytes > 2200<<10 {
			t.Errorf("the scripts take %d bytes", bytes)
		}
		neighbour.expect("EVALSHA "+sha+" 0", "(integer) 1")
		neighbour.expect("SCRIPT FLUSH", "OK")
		testkit.Must(t, neighbour, "EVAL", "return 1", "0")
	}
}

func TestATenantHasAShareOfTheTrackingTable(t *testing.T) {
	s, neighbour, shop := serveTenant(t)
	neighbour.expect("CLIENT TRACKING ON", "OK")
	neighbour.untilOOM(100, "GET neighbour#")
	shop.expect("CLIENT TRACKING ON", "OK")
	shop.untilOOM(200, "GET #"+page)
	if own := s.TrackingStats().Keys - 100; own < 40 || own > 53 {
		t.Errorf("%d keys of the tenant are tracked", own)
	}
}

func TestNeighboursFlushLeavesATenantsCache(t *testing.T) {
	for line, emptied := range map[string]bool{"FLUSHDB": false, "SWAPDB 0 5": false, "SWAPDB 0 1": true, "SWAPDB 1 5": true, "FLUSHALL": true} {
		for _, mode := range []string{"ON", "ON BCAST"} {
			s, neighbour, shop := serveTenant(t)
			writer, operator := dialShop(t, s), dial(t, s)
			neighbour.expect("SET foreign v", "OK")
			for _, c := range []caller{shop, operator} {
				c.ask("HELLO 3")
				c.expect("CLIENT TRACKING "+mode, "OK")
				c.ask("GET own")
			}
			neighbour.expect(line, "OK")
			if v, err := operator.Receive(testkit.Patience); !strings.Contains(v.String(), "invalidate") {
				t.Fatalf("%s, %s: the operator gets %v, %v", line, mode, v, err)
			}
			writer.expect("SET own v", "OK")
			if v, err := shop.Receive(testkit.Patience); err != nil || strings.Contains(v.String(), "own") == emptied {
				t.Errorf("%s, %s: the tenant gets %v, %v", line, mode, v, err)
			}
		}
	}
}

func TestTrackingDoesNotCrossToANeighbour(t *testing.T) {
	s, neighbour, shop := serveTenant(t)
	redirectTo := func(c caller) string {
		return "CLIENT TRACKING ON REDIRECT " + strconv.FormatInt(testkit.Must(t, c, "CLIENT", "ID").Int, 10)
	}
	writer := dialShop(t, s)
	writer.expect(redirectTo(neighbour), "does not exist")
	writer.expect(redirectTo(dialShop(t, s)), "OK")

	shop.ask("HELLO 3")
	shop.expect("CLIENT TRACKING ON", "OK")
	shop.ask("MGET common own")
	neighbour.expect("SET common v", "OK")
	for _, key := range []string{"own", "common"} {
		writer.expect("SET "+key+" v", "OK")
		if v, err := shop.Receive(testkit.Patience); !strings.Contains(v.String(), key) {
			t.Fatalf("after a change of %s: %v, %v", key, v, err)
		}
	}
}
