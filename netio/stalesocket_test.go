package netio

import (
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
)

func TestRemovalOfAStaleSocketIsLogged(t *testing.T) {
	var lines strings.Builder
	o := Options{UnixSocket: filepath.Join(t.TempDir(), "s"), Log: slog.New(slog.NewTextHandler(&lines, nil))}
	for stale := range 2 {
		ln, err := listenUnix(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		ln.(*net.UnixListener).SetUnlinkOnClose(false) // as after a kill
		ln.Close()
		if got := strings.Count(lines.String(), "removed a stale unix socket"); got != stale {
			t.Errorf("want %d removals in:\n%s", stale, &lines)
		}
	}
}
