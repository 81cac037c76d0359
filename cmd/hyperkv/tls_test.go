package main

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// tlsFiles are what a server and its clients speak TLS with.
type tlsFiles struct {
	authority      *testkit.Authority
	server, client testkit.Identity
}

func newTLSFiles(t testing.TB) *tlsFiles {
	a := testkit.NewAuthority(t, "authority")
	return &tlsFiles{a, a.Sign("server"), a.Sign("client")}
}

// serverFlags are those of both kinds of servers, with a port for TLS.
func (f *tlsFiles) serverFlags(t testing.TB) (flags []string, port string) {
	port = strconv.Itoa(testkit.FreePort(t))
	return []string{"--tls-port", port, "--tls-cert-file", f.server.CertFile, "--tls-key-file", f.server.KeyFile,
		"--tls-ca-cert-file", f.authority.File, "--tls-replication", "yes"}, port
}

// clientFlags are those of redis-cli, and of our tools.
func (f *tlsFiles) clientFlags() []string {
	return []string{"--tls", "--cacert", f.authority.File, "--cert", f.client.CertFile, "--key", f.client.KeyFile}
}

// Replication goes over TLS in all directions between the two kinds of servers.
func TestReplicationOverTLS(t *testing.T) {
	for _, c := range [][2]string{{"hyperkv", "hyperkv3"}, {"redis", "hyperkv"}, {"hyperkv", "redis"}} {
		t.Run(c[0]+" to "+c[1], func(t *testing.T) {
			files := newTLSFiles(t)
			flags, port := files.serverFlags(t)
			primary := startNode(t, c[0], flags...)
			more, ownPort := files.serverFlags(t)
			replica := startNode(t, c[1], more...)
			primary.do(t, "SET", "before", "1")
			replica.do(t, "REPLICAOF", "127.0.0.1", port)
			has := func(key, want string) {
				t.Helper()
				testkit.Eventually(t, "the replica has "+key, func() bool { return replica.do(t, "GET", key) == want })
			}
			has("before", "1")
			large := strings.Repeat("x", 1<<20)
			primary.do(t, "SET", "after", large)
			has("after", large)
			if got := primary.info(t, "slave0"); !strings.Contains(got, "port="+ownPort+",") {
				t.Errorf("the primary knows its replica as %s, and not by port %s", got, ownPort)
			}
		})
	}
}

// run starts a program and returns what it writes.
func runTool(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Errorf("%s %v: %v\n%s", filepath.Base(program), args, err, out)
	}
	return string(out)
}

// redis-cli and our own tools speak TLS with a server that speaks nothing else.
func TestToolsOverTLS(t *testing.T) {
	files := newTLSFiles(t)
	flags, port := files.serverFlags(t)
	dir := t.TempDir()
	s := testkit.StartBinary(t, append(flags, "--data-dir", dir)...)
	at := net.JoinHostPort("127.0.0.1", port)
	client := files.clientFlags()
	testkit.Must(t, dial(t, s.Network, s.Addr), "SET", "key", "value")

	if cli, err := exec.LookPath("redis-cli"); err == nil {
		if got := runTool(t, cli, append(append([]string{"-p", port}, client...), "GET", "key")...); got != "value\n" {
			t.Errorf("redis-cli: %s", got)
		}
	}
	binary := testkit.Binary(t)
	if got := runTool(t, binary, append([]string{"health", "--port", port}, client...)...); !strings.Contains(got, "PONG") {
		t.Errorf("health: %s", got)
	}
	file := filepath.Join(t.TempDir(), "dump.rdb")
	runTool(t, binary, append([]string{"export", "--from", at, "-o", file}, client...)...)
	runTool(t, binary, append([]string{"import", file, "--to", at, "--replace"}, client...)...)
	runTool(t, binary, append([]string{"backup", dir, filepath.Join(t.TempDir(), "copy")}, client...)...)
	out, err := exec.Command(binary, "health", "--port", port, "--tls").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "is signed by CN=authority, who is not trusted here") {
		t.Errorf("without the authority: %v, %s", err, out)
	}
}
