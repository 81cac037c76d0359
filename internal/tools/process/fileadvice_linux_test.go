package process

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"

	"hyperkv/internal/config"
)

func TestSuggestedFileLimitFitsMaxConnections(t *testing.T) {
	const clients = math.MaxInt32 // Linux allows no process so many files
	cfg, err := config.FromMap(map[string]string{"max_connections": fmt.Sprint(clients)})
	if err != nil {
		t.Fatal(err)
	}
	var lines strings.Builder
	if err := fitConnections(cfg, slog.New(slog.NewTextHandler(&lines, nil))); err != nil {
		t.Fatal(err)
	}
	var ofShell, ofUnit int64
	_, advice, _ := strings.Cut(lines.String(), "(")
	_, err = fmt.Sscanf(advice, "ulimit -n %d, LimitNOFILE=%d)", &ofShell, &ofUnit)
	if err != nil || ofShell != ofUnit || filesOf(cfg).Clients(ofShell) < clients {
		t.Errorf("%v: %s", err, &lines)
	}
}
