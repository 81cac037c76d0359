package server

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/hashes"
	"hyperkv/engine/internal/commands/lists"
	"hyperkv/engine/internal/commands/sets"
	stringfamily "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/internal/commands/zsets"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func awaitKeySizes(t *testing.T, c *engine.Client, lines ...string) (text string) {
	t.Helper()
	want := strings.Join(lines, "\r\n") + "\r\n"
	testkit.Eventually(t, "INFO keysizes has "+want, func() bool {
		text = do(t, c, "INFO keysizes").Text()
		return strings.Contains(text, want)
	})
	return text
}

func TestKeySizes(t *testing.T) {
	t.Parallel()
	c := connect(t, familykit.NewEngine(t, map[string]string{"worker_threads": "3"},
		Family, stringfamily.Family, lists.Family, sets.Family, zsets.Family, hashes.Family))
	for _, command := range []string{"SET i 12345", "SETRANGE s 600 x", "SETRANGE long 3000000 x", "RPUSH l a b c", "SADD set a", "ZADD z 1 a 2 b"} {
		do(t, c, command)
	}
	for i := range 1024 {
		do(t, c, fmt.Sprintf("HSET h f%d v", i))
	}
	text := awaitKeySizes(t, c, "# Keysizes", "db0_distrib_strings_sizes:4=1,512=1,2M=1", "db0_distrib_lists_items:2=1",
		"db0_distrib_sets_items:1=1", "db0_distrib_zsets_items:2=1", "db0_distrib_hashes_items:1K=1")
	if strings.Contains(text, "lists_sizes") {
		t.Errorf("memory is reported without key-memory-histograms: %s", text)
	}
	do(t, c, "CONFIG SET key-memory-histograms yes")
	testkit.Eventually(t, "memory is reported", func() bool {
		return strings.Contains(do(t, c, "INFO keysizes").Text(), "db0_distrib_hashes_sizes:")
	})

	// A larger dataset is counted in the background, again and again.
	for i := range 5000 {
		do(t, c, fmt.Sprintf("SET k%d ab", i))
	}
	if text := awaitKeySizes(t, c, "db0_distrib_strings_sizes:2=5000,4=1,512=1,2M=1"); !strings.Contains(text, "keysizes_age_seconds:") {
		t.Errorf("the age is missing: %s", text)
	}
	do(t, c, "SET k0 a")
	awaitKeySizes(t, c, "db0_distrib_strings_sizes:1=1,2=4999,4=1,512=1,2M=1")
}
