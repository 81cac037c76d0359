package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestUnitsDoNotRetryWhatCannotPass(t *testing.T) {
	for _, unit := range []string{"hyperkv.service", "hyperkv@.service"} {
		if have, want := unitSettings(t, unit)["[Service]RestartPreventExitStatus"], fmt.Sprintln(exitPortTaken, exitConfig); have != want {
			t.Errorf("%s does not retry %q, want %q", unit, have, want)
		}
	}
}

func TestExitCodesOfFailedStarts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket, bad := filepath.Join(dir, "s"), filepath.Join(dir, "bad")
	if err := os.WriteFile(bad, []byte("nonsense\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	running := testkit.StartBinary(t, "--unixsocket", socket, "--data-dir", dir+"/data")
	_, taken, _ := net.SplitHostPort(running.Addr)
	f := func(code int, want, flags string) {
		t.Helper()
		free := strconv.Itoa(testkit.FreePort(t))
		failsToStart(t, code, want, strings.Fields(strings.NewReplacer("TAKEN", taken, "FREE", free, "DIR", dir).Replace(flags))...)
	}
	for _, flags := range []string{"--port TAKEN", "--metrics-port TAKEN", "--unixsocket DIR/s", "--site-id 1 --site-port TAKEN",
		"--enable-clustering --cluster-port TAKEN", "--enable-clustering --cluster-port FREE --port TAKEN",
		"--enable-clustering --cluster-port FREE --cluster-allow-cross-slot --sentinel-port TAKEN"} {
		f(exitPortTaken, "address already in use", flags)
	}
	for flags, want := range map[string]string{
		"--prot 1": "unknown flag", "--port x": "--port", "serve more": "more", "--config DIR/none": "none", "--config DIR/bad": "bad",
		"--aclfile DIR/bad": "bad", "--auth-password-file DIR/none": "none", "--tls-port FREE --tls-cert DIR/bad --tls-key DIR/bad": "TLS",
		"--storage-backend nosuch": "nosuch", "--sentinel-port FREE": "enable_clustering", "--site-id 1 --site-peers 1=127.0.0.1:1": "site_peers",
		"--enable-clustering --sentinel-port FREE": "sentinel_port", "--enable-clustering --node-id a,b": "node_id",
	} {
		f(exitConfig, want, flags)
	}
	// These may pass: a volume comes late, and another process ends.
	f(1, "data_dir", "--data-dir DIR/bad/data")
	f(1, "another process uses it", "--data-dir DIR/data")
	systemtest.Fails(t, "unknown flag", "health", "--prot", "1")
	systemtest.Fails(t, "mistake", "check", bad)
}
