package clustertest_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestMessagesReachAllNodes(t *testing.T) {
	tell(t, "--replication-factor 2 --notify-keyspace-events E$hT --cluster-proxy all", func(s story) {
		listener, x := s.client(c), s.client(a)
		listener.Expect("SUBSCRIBE news;SUBSCRIBE __keyevent@0__:set", "[subscribe news 1]; [subscribe … 2]")
		x.Expect("PUBLISH news 1;PUBLISH news 2", "0; 0")
		large := strings.Repeat("x", 17<<20)
		testkit.Must(s, x, "PUBLISH", "news", large)
		for _, want := range []string{"1", "2", large} {
			if v, err := listener.Receive(testkit.Patience); err != nil || v.Elems[2].Text() != want {
				s.Fatalf("%.100v, %v; want %.10s", v, err, want)
			}
		}
		for _, key := range []string{k0, k1, k2, k3} { // once, though two nodes have the key
			x.Expect("MULTI;SET "+key+" v;PUBLISH news set;EXEC", "OK; QUEUED; QUEUED; [OK …]")
			listener.Hears("[message __keyevent@0__:set " + key + "]")
			listener.Hears("[message news set]")
		}
		listener.Expect("PSUBSCRIBE __subkeyevent@0__:*", "[psubscribe … 3]")
		for _, key := range []string{k0, k1, k2, k3} {
			x.Expect("DEL "+key+";HSET "+key+" a 1 bb 2;HPEXPIRE "+key+" 50 FIELDS 1 bb", "1; 2; [1]")
			for _, event := range []string{"hset %d:%s|1:a,2:bb", "hexpire %d:%s|2:bb", "hexpired %d:%s|2:bb"} {
				listener.Hears("[pmessage __subkeyevent@0__:* __subkeyevent@0__:" + fmt.Sprintf(event, len(key), key) + "]")
			}
		}

		// Shard 0 is on a and b.
		s.client(c).Expect("SSUBSCRIBE b;SSUBSCRIBE a b", "MOVED 3300 …; CROSSSLOT…")
		x.Expect("SSUBSCRIBE b", "[ssubscribe b 1]")
		s.client(c).Expect("SPUBLISH b hello", "0")
		x.Hears("[smessage b hello]")
		if out, err := s.Operate(b, operation("drain a")); err != nil {
			s.Fatal(err, out)
		}
		x.Hears("[sunsubscribe b 0]")
	})
}

func TestShardChannelOnceAfterTransfer(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "")
		byMap, staying := s.client(a), s.client(a)
		byMap.Expect("SSUBSCRIBE "+k3, "[ssubscribe a 1]")
		staying.Expect("SSUBSCRIBE "+k0, "[ssubscribe b 1]")
		s.lead(b, "3")
		byMap.Hears("[sunsubscribe a 0]")
		byMap.Expect("READWRITE;SSUBSCRIBE "+k3, "OK; MOVED 15495 "+s.Address(b))

		// A client that has no map subscribes wherever the slot has a replica.
		plain := s.client(a)
		plain.Expect("SSUBSCRIBE "+k3, "[ssubscribe a 1]")
		s.lead(c, "3")
		s.client(c).Expect("SPUBLISH a once;SPUBLISH b once", "0; 0")
		plain.Hears("[smessage a once]")
		staying.Hears("[smessage b once]")
		byMap.Expect("PING", "PONG")
	})
}
