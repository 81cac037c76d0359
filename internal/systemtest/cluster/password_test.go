package cluster

import (
	"syscall"
	"testing"
)

// Package chaos has the same steps beside the release.
func TestChangingThePasswordFailsNoWrite(t *testing.T) {
	tell(t, 3, "--cluster-password old", func(s story) {
		for _, flags := range [][]string{
			{"--cluster-password", "new", "--cluster-password-previous", "old"},
			{"--cluster-password", "new"},
		} {
			for node := range s.Nodes {
				stop := s.count((node + 1) % len(s.Nodes))
				if err := s.Nodes[node].Signal(syscall.SIGTERM); err != nil {
					s.Fatal(err)
				}
				s.ends(node, 0, "")
				s.Start(s, node, flags...)
				s.operate(node, "status --wait")
				stop()
			}
		}
		s.agree(a, b, c)
	})
}
