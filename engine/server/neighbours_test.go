package server_test

import (
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

const addShop = "ACL SETUSER shop on nopass db=1 ~* &shop:* +@all"

func TestAConfinedUserSeesOnlyItsChannels(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	unconfined, shop := dial(t, s, addShop, "ACL SETUSER exporter on nopass +@all", "AUTH exporter x"), dial(t, s, "AUTH shop x")
	for subscribe, kind := range map[string]string{"SUBSCRIBE": "", "SSUBSCRIBE": "SHARD"} {
		dial(t, s).expect(subscribe+" shop:news", "subscribe")
		dial(t, s).expect(subscribe+" bank:news", "subscribe")
		testkit.Expect(t, shop, `1) "shop:news"`, "PUBSUB", kind+"CHANNELS")
		shop.expect("PUBSUB "+kind+"NUMSUB shop:news", "(integer) 1")
		shop.expect("PUBSUB "+kind+"NUMSUB bank:news", "(integer) 0")
		testkit.Expect(t, unconfined, "(empty array)", "PUBSUB", kind+"CHANNELS")
		unconfined.expect("PUBSUB "+kind+"NUMSUB bank:news", "(integer) 1")
	}
	dial(t, s).expect("PSUBSCRIBE shop:*", "subscribe")
	dial(t, s).expect("PSUBSCRIBE bank:*", "subscribe")
	shop.expect("PUBSUB NUMPAT", "(integer) 1")
	unconfined.expect("PUBSUB NUMPAT", "(integer) 2")
}

func TestAConfinedUserEndsOnlyItsScripts(t *testing.T) {
	for family, endless := range map[string][]string{"SCRIPT": {"EVAL", "while true do end", "0"}, "FUNCTION": {"FCALL", "spin", "0"}} {
		s := familykit.Serve(t, nil, embedded.Families()...)
		operator := dial(t, s, addShop, "CONFIG SET busy-reply-threshold 1")
		testkit.Must(t, operator, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('spin', function() while true do end end)")
		shop := dial(t, s, "AUTH shop x")
		whileRunning := func(by caller, kill func()) {
			if err := by.Send(endless...); err != nil {
				t.Fatal(err)
			}
			kill()
			if v, err := by.Receive(testkit.Patience); !strings.Contains(v.String(), "killed") {
				t.Fatal(v, err)
			}
		}
		neighbour, own := dial(t, s), dial(t, s, "AUTH shop x", "SELECT 1")
		whileRunning(neighbour, func() {
			testkit.AwaitReply(t, shop, "belongs to another user", family, "KILL")
			operator.expect(family+" KILL", "OK")
		})
		whileRunning(own, func() { testkit.KillScript(t, shop, family) })
	}
}
