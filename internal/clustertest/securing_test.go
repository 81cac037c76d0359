package clustertest_test

import (
	"crypto/x509"
	"maps"
	"net"
	"strings"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestFirstPasswordAndTLSOneNodeAtATime(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, securing := range []string{"password", "tls", "both"} {
		t.Run(securing, func(t *testing.T) {
			t.Parallel()
			cluster, settings := clustertest.Start(t, nodes, nil), map[string]string{}
			if securing != "tls" {
				settings["cluster_password"] = "secret"
			}
			if securing != "password" {
				maps.Copy(settings, tlsSettings(t, cluster))
			}
			n := startCounter(t, cluster, "n")
			for _, step := range []string{securing, "no"} {
				settings["cluster_securing"] = step
				for node := range nodes {
					cluster.Configure(node, settings)
					cluster.Restart(node)
					cluster.Settle()
					n.advancesAt(a, b, c)
				}
			}
			// Now a node without them is shut out, and must not take the others for lost.
			cluster.Configure(a, nil)
			cluster.Restart(a)
			if got := testkit.Ask(t, cluster.Dial(a), "CLUSTER", "RECOVER", "FORCE", "LOST", "b", "c"); !strings.Contains(got, "not lost: ") {
				t.Error(got)
			}
			if cluster.Status(a).ServesSome() {
				t.Error("the node is let in")
			}
			for node, refused := range map[int]int{a: 2, b: 1} {
				cluster.Await(node, "why the nodes refuse each other", func(s *topology.Status) bool {
					explained := 0
					for _, r := range s.Reports {
						if r.Mismatched && (strings.Contains(r.Trouble, "uses TLS") || strings.Contains(r.Trouble, "different passwords")) {
							explained++
						}
					}
					return explained == refused
				})
			}
		})
	}
}

func tlsSettings(t *testing.T, cluster *clustertest.Cluster) map[string]string {
	authority := testkit.NewAuthority(t, "cluster")
	own := authority.Sign("node", func(certificate *x509.Certificate) {
		for node := range nodes {
			host, _, _ := net.SplitHostPort(cluster.Address(node))
			certificate.IPAddresses = append(certificate.IPAddresses, net.ParseIP(host))
		}
	})
	return map[string]string{"tls_cluster": "yes", "tls_port": "7433", "tls_ca": authority.File, "tls_cert": own.CertFile, "tls_key": own.KeyFile}
}
