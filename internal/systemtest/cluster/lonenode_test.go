package cluster

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestLoneNodeServesAndGainsCopies(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 0, "--cluster-election-timeout", "1000")}
	logFile := filepath.Join(t.TempDir(), "not", "yet", "hyperkv.log")
	s.Start(t, a, "--log-file", logFile)
	x := s.client(a)
	x.awaits("SET a 1", "OK")
	s.Settle(t)
	x.expect("WAIT 1 50;CLUSTER INFO", "0; cluster_state:ok…cluster_copies:1…cluster_replication_factor:3…")
	shortage := "each key has 1 copy of 3 (replication_factor): start 2 more nodes with --join " + s.Host(a) + ":17411"
	logged, _ := os.ReadFile(logFile)
	for where, text := range map[string]string{"the log": string(logged), "the status": s.operate(a, "status --wait")} {
		if !strings.Contains(text, shortage) {
			t.Errorf("%s: %s", where, text)
		}
	}
	if status, text := s.page(a, "/readyz"); status != http.StatusOK {
		t.Errorf("/readyz: %d %s", status, text)
	}

	s.Start(t, b, "--join", s.Nodes[a].Addr)
	s.client(b).awaits("GET a", "CLUSTERDOWN…this one is for clients…cluster_port, which is 17411 on that node")
	s.Kill(t, b)
	s.Start(t, b, "--join", s.Host(a))
	s.Start(t, c, "--join", s.Host(a))
	s.Await(t, "three copies", func(st *topology.Status) bool { return st.ReadyCopies() == 3 && st.Settled() })
	if out := s.operate(b, "status"); strings.Contains(out, "each key has") {
		t.Error(out)
	}
	s.Kill(t, a)
	testkit.Eventually(t, "the key to outlive the first node", func() bool { return s.client(c).ask("GET a") == "1" })
}
