package scripting_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
)

func TestLogLinesOfAConfinedUserAreBounded(t *testing.T) {
	const script = "for i = 1, 100 do redis.log(redis.LOG_WARNING, string.rep('x', 5000)) end"
	for rules, bounded := range map[string]bool{"alldbs": false, "db=0": true} {
		var log bytes.Buffer
		kv, err := embedded.OpenContext(t.Context(), embedded.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		client, err := kv.Client()
		if err != nil {
			t.Fatal(err)
		}
		testkit.Must(t, client, "ACL", "SETUSER", "shop", "on", "nopass", "+@all", rules)
		testkit.Must(t, client, "AUTH", "shop", "any")
		began := time.Now()
		testkit.Must(t, client, "EVAL", script, "0")
		linesMax := 10 * (1 + int(time.Since(began).Seconds()))
		client.Close()
		if err := kv.Close(); err != nil {
			t.Fatal(err)
		}
		lines, whole := strings.Count(log.String(), "a script says"), strings.Contains(log.String(), strings.Repeat("x", 5000))
		if whole == bounded || bounded && (lines < 10 || lines > linesMax) || !bounded && lines != 100 {
			t.Errorf("%s: %d lines, whole: %v", rules, lines, whole)
		}
	}
}
