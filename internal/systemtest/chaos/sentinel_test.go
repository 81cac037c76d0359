//go:build linux

package chaos

import (
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

const sentinelPort = "26379"

// masterAt is the address that a node's Sentinel port names, or "".
func masterAt(n *node) string {
	c := client{address: n.host + ":" + sentinelPort, patience: time.Second}
	defer c.hangUp()
	if r := c.send([]string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"})[0]; r.err == nil && r.text != null {
		return strings.Replace(r.text, " ", ":", 1)
	}
	return ""
}

// Clients of Sentinel join the run: whenever they have no connection, they ask any node for the master.
func TestIsolatedLeaderDropsItsClients(t *testing.T) {
	t.Parallel()
	r := startRun(t, setup{nodes: 3, replicas: 3, crossSlot: true, fsync: "always", smallDisks: true, flags: []string{"--sentinel-port", sentinelPort}}, testkit.Seed(t))
	leader, second, third := r.members[0], r.members[1], r.members[2]
	for range 2 {
		c := r.newClient()
		c.alternatives = nil
		r.employ(c, *pace, func(c *client) {
			if c.conns == nil {
				c.address = masterAt(pick(c.rand, leader, second, third))
			}
			if c.address != "" {
				r.act(c)
			}
		})
	}
	r.leadAll(leader)

	idle := client{address: leader.address(), patience: awaitPatience}
	defer idle.hangUp()
	r.await("a write on the leader", func() bool {
		results := idle.send([]string{"SET", "sentinel", "x"}, []string{"ROLE"})
		return results[0].err == nil && strings.HasPrefix(results[1].text, "master")
	})
	r.split(leader)
	if _, err := idle.conns[idle.address].Receive(awaitPatience); err == nil || strings.Contains(err.Error(), "timeout") {
		t.Fatalf("the client of the isolated leader stays connected: %v", err)
	}
	r.await("the majority to name another master", func() bool {
		master := masterAt(second)
		return master != "" && master != leader.address() && master == masterAt(third)
	})
	if master := masterAt(leader); master != "" {
		t.Errorf("the isolated leader names %s", master)
	}
	r.awaitWrites()
	r.heal()
	r.leadAll(third)
	r.finish()
}
