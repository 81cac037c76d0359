package storage

import (
	"fmt"
	"testing"

	"hyperkv/internal/testkit"
)

// Large values fill memory when a snapshot begins, and its reader takes nothing. They have to make room all the same.
func TestLargeValuesAreDemotedDuringASnapshot(t *testing.T) {
	t.Parallel()
	const keys, parts, partBytes, limit = 24, 30, 40_000, 16 << 20
	// Each gives a value its nth part.
	kinds := []func(key string, n int, text string) []string{
		func(key string, _ int, text string) []string { return []string{"APPEND", key, text} },
		func(key string, n int, text string) []string { return []string{"HSET", key, label(n), text} },
		func(key string, _ int, text string) []string { return []string{"RPUSH", key, text} },
		func(key string, _ int, text string) []string { return []string{"SADD", key, text} },
		func(key string, n int, text string) []string { return []string{"ZADD", key, fmt.Sprint(n), text} },
		func(key string, n int, text string) []string {
			return []string{"XADD", key, fmt.Sprint(n + 1), "f", text}
		},
	}
	// The snapshot's view of the backend has a value that was last changed before a checkpoint, and lacks the others.
	for _, changed := range []string{"before a checkpoint", "before the snapshot", "during the snapshot"} {
		t.Run(changed, func(t *testing.T) {
			_, name := pretend()
			s := start(t, name, "data_dir="+quickDir(t), "max_memory=1gb")
			add := func(from, count int) {
				testkit.Load(t, s.Conn, keys*count, func(i int) []string {
					key, n := i%keys, from+i/keys
					return kinds[key%len(kinds)](fmt.Sprint(key), n, element(n*keys+key, partBytes))
				})
			}
			add(0, parts)
			s.do("EXPIRE 0 10000", "HEXPIRE 1 10000 FIELDS 1 "+label(0))
			if s.checkpoint(); changed == "before the snapshot" {
				add(parts, 1)
			}
			want, resume := s.ask("DEBUG DIGEST"), make(chan struct{})
			held := s.holdSnapshot(resume)
			if changed == "during the snapshot" {
				add(parts, 1)
			}
			s.checkpoint()
			current := s.ask("DEBUG DIGEST")

			s.do(fmt.Sprint("CONFIG SET maxmemory ", limit), "SET new v", "DEL new")
			testkit.Eventually(t, "half of the values are on disk", func() bool { return s.fact("storage_values_on_disk") >= keys/2 })
			s.expect("DEBUG DIGEST", current)
			add(parts+1, 1)

			close(resume)
			loaded := start(t, "memory", "appendonly=no")
			held.loadInto(t, loaded)
			loaded.expect("DEBUG DIGEST", want)
		})
	}
}
