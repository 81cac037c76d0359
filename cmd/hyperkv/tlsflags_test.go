package main

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// redis-cli and our own tools speak TLS with a server that speaks nothing else.
func TestToolsOverTLS(t *testing.T) {
	files := systemtest.NewTLSFiles(t)
	flags, port := files.ServerFlags(t)
	dir := t.TempDir()
	s := testkit.StartBinary(t, append(flags, "--data-dir", dir)...)
	at := net.JoinHostPort("127.0.0.1", port)
	client := files.ClientFlags()
	testkit.Must(t, testkit.Connect(t, s), "SET", "key", "value")

	if cli, err := exec.LookPath("redis-cli"); err == nil {
		if got := systemtest.RunTool(t, cli, append(append([]string{"-p", port}, client...), "GET", "key")...); got != "value\n" {
			t.Errorf("redis-cli: %s", got)
		}
	}
	binary := testkit.Binary(t)
	if got := systemtest.RunTool(t, binary, append([]string{"health", "--port", port}, client...)...); !strings.Contains(got, "PONG") {
		t.Errorf("health: %s", got)
	}
	file := filepath.Join(t.TempDir(), "dump.rdb")
	systemtest.RunTool(t, binary, append([]string{"export", "--from", at, "-o", file}, client...)...)
	systemtest.RunTool(t, binary, append([]string{"import", file, "--to", at, "--replace"}, client...)...)
	systemtest.RunTool(t, binary, append([]string{"backup", dir, filepath.Join(t.TempDir(), "copy")}, client...)...)
	systemtest.Fails(t, "is signed by CN=authority, who is not trusted here", "health", "--port", port, "--tls")
}
