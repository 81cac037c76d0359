package search

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
)

func TestReplicaAppliesTheStreamOfARedis(t *testing.T) {
	settings, err := config.FromMap(map[string]string{"worker_threads": "2"})
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	e, err := engine.New(engine.Options{Config: settings, Families: []engine.Family{Family}, Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	applier := e.NewApplier()
	f := func(command, want string) {
		t.Helper()
		for _, prefix := range []string{"_", ""} { // Redis 8, and then Redis Stack repeats it
			if err := applier.Apply([]effect.Effect{{Args: bytes.Fields([]byte(prefix + command))}}, func() {}); err != nil {
				t.Fatalf("%s%s: %v", prefix, command, err)
			}
			got := ""
			for _, d := range serverOf(e.Shards).Definitions() {
				got += fmt.Sprint(d.Name, d.Args, d.Aliases)
			}
			if got != want {
				t.Fatalf("%s%s: %s, want %s", prefix, command, got, want)
			}
		}
	}
	f("FT._CREATEIFNX i SCHEMA t TEXT", "i[SCHEMA t TEXT] []")
	f("FT._ALTERIFNX i SCHEMA ADD x AS n NUMERIC", "i[SCHEMA t TEXT x AS n NUMERIC] []")
	f("FT._ALIASADDIFNX a i", "i[SCHEMA t TEXT x AS n NUMERIC] [a]")
	f("FT._ALIASDELIFX a", "i[SCHEMA t TEXT x AS n NUMERIC] []")
	f("FT._DROPINDEXIFX i _FORCEKEEPDOCS", "")
	if strings.Contains(log.String(), "left out") {
		t.Errorf("a repetition has failed: %s", &log)
	}
	f("FT._CREATEIFNX shapes SCHEMA s GEOSHAPE", "")
	f("FT.ALIASUPDATE a shapes", "")
	f("FT._DROPIFX shapes", "")
	if text := log.String(); strings.Count(text, "shapes") != 4 || !strings.Contains(text, "GEOSHAPE") {
		t.Errorf("the server log has: %s", text)
	}
}
