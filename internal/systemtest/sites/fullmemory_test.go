package sites

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func awaitNoRoom(all ...*site) {
	for _, s := range all {
		s.await("has reached max_memory", "CRDT.STATUS")
	}
}

func TestSitesThatHaveFilledApartKeepTheirLimits(t *testing.T) {
	const limit = 8 << 20
	for name, write := range map[string]func(key string) []string{
		"strings":  func(key string) []string { return []string{"SET", key, strings.Repeat("v", 2000)} },
		"one tag":  func(key string) []string { return []string{"SET", "{tag}" + key, strings.Repeat("v", 2000)} },
		"counters": func(key string) []string { return []string{"INCR", key + strings.Repeat("k", 1000)} },
	} {
		t.Run(name, func(t *testing.T) {
			all := startSites(t, 2, "--max-memory", fmt.Sprint(limit), "--eviction-policy", "noeviction")
			all[0].do("CRDT.PAUSE 2")
			var written [2]int
			for i, s := range all {
				for !strings.Contains(testkit.Ask(t, s, write(fmt.Sprint(i, ":", written[i]))...), "OOM") {
					written[i]++
				}
			}
			all[0].do("CRDT.RESUME 2")
			awaitNoRoom(all...)
			for _, s := range all {
				if used := s.fact("memory", "used_memory_dataset"); used > limit*9/8 {
					t.Errorf("a site uses %.0f bytes", used)
				}
			}
			for _, s := range all {
				s.do("CONFIG SET maxmemory 32mb")
			}
			agree(all...)
			all[0].await(fmt.Sprint("(integer) ", written[0]+written[1]), "DBSIZE")
		})
	}
}

func TestFullSiteDoesNotFillItsPeerWithTombstones(t *testing.T) {
	all := startSites(t, 2, "--max-memory", "40mb", "--eviction-policy", "noeviction")
	healthy, full := all[1], all[0]
	full.do("CONFIG SET maxmemory 4mb")
	testkit.Load(t, healthy.Conn, 6000, func(i int) []string { return []string{"SET", fmt.Sprint("k", i), strings.Repeat("v", 1000)} })
	healthy.await("it has no room", "CRDT.STATUS")
	session := func(i int) string { return fmt.Sprint(strings.Repeat("s", 1000), i) }
	testkit.Load(t, healthy.Conn, 11_000, func(i int) []string { return []string{"SET", session(i), "v"} })
	testkit.Load(t, healthy.Conn, 11_000, func(i int) []string { return []string{"DEL", session(i)} })
	healthy.await("crdt_ledger_keys:0", "INFO", "crdt")
	full.do("CONFIG SET maxmemory 40mb")
	agree(all...)
	full.await("(integer) 6000", "DBSIZE")
}

// The new fields come first in the order of a pass, and do not fit beside the old ones.
func TestFullSiteGetsTheRemovalsBehindWhatItRefuses(t *testing.T) {
	for name, replace := range map[string]func(s *site, fill func(key, prefix string)){
		"DEL":         func(s *site, fill func(key, prefix string)) { s.do("DEL {t}old"); fill("{t}old", "a") },
		"RENAME":      func(s *site, _ func(key, prefix string)) { s.do("RENAME {t}old {t}a", "RENAME {t}a {t}new") },
		"another key": func(s *site, fill func(key, prefix string)) { s.do("DEL {t}old"); fill("{t}c", "a") },
	} {
		t.Run(name, func(t *testing.T) {
			all := startSites(t, 2, "--max-memory", "16mb", "--eviction-policy", "noeviction")
			fill := func(key, prefix string) {
				testkit.Load(t, all[0].Conn, 1000, func(i int) []string { return []string{"HSET", key, fmt.Sprint(prefix, i), strings.Repeat("v", 10_000)} })
			}
			fill("{t}old", "z")
			agree(all...)
			all[0].do("CRDT.PAUSE 2")
			replace(all[0], fill)
			all[0].do("CRDT.RESUME 2")
			agree(all...)
		})
	}
}
