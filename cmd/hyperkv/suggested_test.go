package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/shell"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// paste has a shell run the command in a message that begins with some words, up to a quote or the end of its line.
func paste(t *testing.T, message, begins string) string {
	t.Helper()
	line := regexp.MustCompile(`hyperkv( ` + begins + `[^"\n]*)`).FindStringSubmatch(message)
	if line == nil {
		t.Fatalf("no %q is suggested:\n%s", begins, message)
	}
	out, err := exec.Command("/bin/sh", "-c", shell.Quote(testkit.Binary(t))+line[1]).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line[0], err, out)
	}
	return string(out)
}

func TestSuggestedCommandsWork(t *testing.T) {
	root := filepath.Join(t.TempDir(), "files of the shop")
	dir, archive := filepath.Join(root, "data"), filepath.Join(root, "archive")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "appendonly.aof"), []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := testkit.StartBinary(t, "--data-dir", dir, "--aof-enabled", "no")
	testkit.Eventually(t, "the warning about the data of a Redis", func() bool { return strings.Contains(s.Log(), "hyperkv import") })
	paste(t, s.Log(), "import")
	testkit.Expect(t, testkit.Connect(t, s), `"v"`, "GET", "k")

	systemtest.Succeeds(t, "backup", dir, "--to", archive)
	paste(t, systemtest.Fails(t, "is an archive", "check", archive), "backup verify")

	node := testkit.StartCluster(t, 1, "--replication-factor", "1").Nodes[0]
	host, port, _ := net.SplitHostPort(node.Addr)
	said := systemtest.Succeeds(t, "cluster", "transfer", testkit.NodeName(0), "0", "-h", host, "-p", port)
	if !strings.Contains(said, "auto 0 --host "+host+" --port "+port) {
		t.Fatal(said)
	}
	paste(t, said, "cluster transfer auto")
}
