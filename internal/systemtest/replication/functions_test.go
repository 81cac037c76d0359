package replication

import (
	"testing"

	"hyperkv/internal/testkit"
)

// Libraries of functions go to replicas, those that were there before and those that come later:
// from a Redis to HyperKV, and from there to another Redis.
func TestFunctionsGoToReplicas(t *testing.T) {
	t.Parallel()
	library := func(name string) string {
		return "#!lua name=" + name + "\nredis.register_function{function_name='" + name + "', flags={'no-writes'}, callback=function() return '" + name + "' end}"
	}
	first, second, third := startNode(t, "redis"), startNode(t, "hyperkv2"), startNode(t, "redis")
	first.do(t, "FUNCTION", "LOAD", library("early"))
	second.do(t, "FUNCTION", "LOAD", library("own"))
	second.follow(t, first.Addr)
	third.follow(t, second.Addr)
	first.do(t, "FUNCTION", "LOAD", library("late"))
	for _, n := range []*node{second, third} {
		testkit.Eventually(t, "the last library is there", func() bool { return n.do(t, "FCALL_RO", "late", "0") == "late" })
		if got := n.do(t, "FCALL_RO", "early", "0"); got != "early" {
			t.Errorf("early: %s", got)
		}
		if got := n.do(t, "FCALL_RO", "own", "0"); got != "ERR Function not found" {
			t.Errorf("what the replica had stays: %s", got)
		}
	}
	first.do(t, "FUNCTION", "FLUSH")
	testkit.Eventually(t, "all are gone", func() bool { return third.do(t, "FCALL_RO", "late", "0") == "ERR Function not found" })
}
