package process

import (
	"log/slog"
	"strings"
	"testing"

	"hyperkv/internal/config"
)

func TestLimitAboveTheContainerIsWarnedOf(t *testing.T) {
	params := config.NewParams(config.Default())
	set := func(limit string) {
		if err := params.Set([]config.Pair{{Name: "maxmemory", Value: limit}}); err != nil {
			t.Fatal(err)
		}
	}
	var log strings.Builder
	set("2gb")
	watchMemoryLimit(params, func() (int64, error) { return 1 << 30, nil }, slog.New(slog.NewTextHandler(&log, nil)))
	for _, limit := range []string{"1gb", "0", "3gb"} {
		set(limit)
	}
	if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, `max_memory="2`) || !strings.Contains(got, `max_memory="3`) {
		t.Error(got)
	}
}
