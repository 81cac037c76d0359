package replication

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/config"
)

// What Sentinel sends: the file has the role that the same transaction gives the server, which
// has it when EXEC is answered.
func TestRoleIsRewrittenInsideExec(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(file, []byte("timeout: 0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, "hyperkv2", "--config", file)
	exec := func(commands ...string) {
		t.Helper()
		n.do(t, "MULTI")
		for _, command := range commands {
			if reply := n.do(t, strings.Fields(command)...); reply != "QUEUED" {
				t.Fatalf("%s: %s", command, reply)
			}
		}
		v, err := n.c.Do("EXEC")
		if err != nil || len(v.Elems) != len(commands) {
			t.Fatalf("EXEC: %v %v", v, err)
		}
		for i, reply := range v.Elems {
			if reply.Err() != nil {
				t.Fatalf("%s: %v", commands[i], reply.Err())
			}
		}
	}
	saved := func() string {
		t.Helper()
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		c, err := config.Load(config.Options{File: file})
		if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		return config.NewParams(c).String("replicaof")
	}
	ports := []string{mutePort(t), mutePort(t)}
	for round := range 20 {
		port := ports[round%2]
		exec("SLAVEOF 127.0.0.1 "+port, "CONFIG REWRITE", "CLIENT KILL TYPE normal")
		if got := saved(); got != "127.0.0.1 "+port {
			t.Fatalf("round %d: a replica starts as one of %q", round, got)
		}
		if got := n.do(t, "SET", "k", "v"); !strings.HasPrefix(got, "READONLY") {
			t.Fatalf("round %d: a write on a replica: %s", round, got)
		}
		// The same, also with a key in it.
		commands := []string{"SLAVEOF NO ONE", "CONFIG REWRITE"}
		if round%2 == 1 {
			commands = append(commands, "GET k")
		}
		exec(commands...)
		if got := saved(); got != "" {
			t.Fatalf("round %d: a primary starts as a replica of %q", round, got)
		}
		if got := n.do(t, "SET", "k", "v"); got != "OK" {
			t.Fatalf("round %d: a write on a primary: %s", round, got)
		}
	}
}
