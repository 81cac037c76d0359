package generator

import (
	"maps"
	"sync/atomic"
	"testing"
)

// trouble has a steady writer meet a cluster that takes every write but the first, which gets what answer says.
func trouble(t *testing.T, answer func(try, node int, nodes []string) (string, bool)) (p Pause, taken int) {
	var acknowledged atomic.Int64
	tries := 0
	nodes := newToyCluster(t, func(node int, key string, nodes []string) (reply string, drop bool) {
		if reply = "+OK"; key == "key:000000000000" {
			tries++
			reply, drop = answer(tries, node, nodes)
		}
		if drop {
			return "", true
		}
		if reply == "+OK" {
			acknowledged.Add(1)
		}
		return reply + "\r\n", false
	})
	p, err := WriteDuring(t.Context(), nodes, 0, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return p, int(acknowledged.Load())
}

func TestWriterFollowsMovedWithoutFailing(t *testing.T) {
	to := 0
	p, taken := trouble(t, func(try, node int, nodes []string) (string, bool) {
		if try == 1 {
			to = (node + 1) % len(nodes)
		}
		if node != to {
			return "-MOVED 0 " + nodes[to], false
		}
		return "+OK", false
	})
	if len(p.Failures) > 0 || p.Writes < writesAfter || taken != p.Writes {
		t.Errorf("%+v, of which %d were taken", p, taken)
	}
}

func TestPauseCoversAllTriesOfAWrite(t *testing.T) {
	const refusals = 11
	p, taken := trouble(t, func(try, _ int, _ []string) (string, bool) {
		if try <= refusals {
			return "-CLUSTERDOWN The cluster is down", false
		}
		return "+OK", false
	})
	waited := float64((refusals - 1) * retryInterval.Milliseconds())
	if !maps.Equal(p.Failures, map[string]int{"CLUSTERDOWN": 1}) || p.Millis < waited || taken != p.Writes {
		t.Errorf("%+v, of which %d were taken", p, taken)
	}
}

func TestWriteThatLosesItsConnectionHasFailed(t *testing.T) {
	p, taken := trouble(t, func(try, _ int, _ []string) (string, bool) { return "+OK", try == 1 })
	if p.Failures["connection lost"] == 0 || taken != p.Writes {
		t.Errorf("%+v, of which %d were taken", p, taken)
	}
}
