package storage

import (
	"fmt"
	"testing"

	"hyperkv/internal/testkit"
)

// Many lists, each too small to be worth paging, are larger than memory together.
func TestPopsReadOnlyTheEndsOfSmallLists(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const lists, elements, elementBytes, rounds = 200, 40, 10_000, 3
	_, name := pretend()
	settings := []string{"data_dir=" + quickDir(t), "appendonly=no", "max_memory=8mb"}
	s, model := start(t, name, settings...), start(t, "memory", "appendonly=no")
	both := func(count int, command func(i int) []string) {
		testkit.Load(t, s.Conn, count, command)
		testkit.Load(t, model.Conn, count, command)
	}
	both(lists*elements, func(i int) []string { return []string{"RPUSH", fmt.Sprint("q", i/elements), element(i, elementBytes)} })
	s.checkpoint()
	for i := range rounds * lists {
		wantSameReply(t, s.client, model.client, fmt.Sprint("LPOP q", i%lists))
	}
	// Only a list that was loaded for its ends has leaves to read in its middle.
	if n := s.during(leafReads, func() { wantSameReply(t, s.client, model.client, "LPOP q100 15") }); n == 0 || n > 15 {
		t.Errorf("15 pops have read %d leaves", n)
	}
	for i, command := range []string{"LRANGE q%d 1 -2", "LREM q%d 0 none", "LTRIM q%d 10 20", "LINDEX q%d 20", "RENAME q%d other", "COPY q%d copy"} {
		wantSameReply(t, s.client, model.client, fmt.Sprint("RPOP q", i))
		if n := s.during(blocking, func() { wantSameReply(t, s.client, model.client, fmt.Sprintf(command, i)) }); n > 0 {
			t.Errorf("%s: the shard has waited for %d reads", command, n)
		}
	}
	// A list that was loaded for its ends still outgrows memory.
	wantSameReply(t, s.client, model.client, "RPOP q99")
	both(1500, func(i int) []string { return []string{"RPUSH", "q99", element(i, elementBytes)} })
	wantSameReply(t, s.client, model.client, "DEBUG DIGEST")
	must(t, s.stop())
	wantSameReply(t, start(t, name, settings...).client, model.client, "DEBUG DIGEST")
}
