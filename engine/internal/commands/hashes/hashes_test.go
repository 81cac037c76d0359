package hashes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/hashes"
	"hyperkv/engine/internal/commands/keys"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/clock"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func TestTranscripts(t *testing.T) {
	serve := func(shards string) testkit.Target {
		return familykit.Serve(t, map[string]string{"worker_threads": shards, "enable_debug_command": "yes"},
			hashes.Family, text.Family, keys.Family, server.Family, connection.Family, engine.Transactions)
	}
	testkit.RunTranscripts(t, "testdata/*.txt", testkit.Redis(t, "--enable-debug-command", "yes"), serve("1"), serve("3"))
}

// A stage runs this family on one shard, where fields expire only when a command meets
// them.
type stage struct {
	*familykit.Handlers
	client *familykit.Client
	clock  *clock.Manual
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{clock: clock.NewManual(1_000_000)}
	s.Handlers = familykit.NewHandlers(t, familykit.Options{Clock: s.clock, Record: true}, hashes.Family)
	s.Set.ActiveExpiry.Store(false)
	s.client = s.Client(t)
	return s
}

// do runs a line and returns the reply; "sleep" lets 100 ms pass.
func (s *stage) do(t *testing.T, line string) resp.Value {
	t.Helper()
	if line == "sleep" {
		s.clock.Advance(100 * time.Millisecond)
		return resp.Value{}
	}
	v, err := s.client.Do(strings.Fields(line)...)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return v
}

// What is told of a command: the outcome, with absolute times, and nothing when
// nothing changed. The clock begins at 1 000 000.
func TestEffectsAndEvents(t *testing.T) {
	f := func(before, command string, effects, events []string) {
		t.Helper()
		s := newStage(t)
		for _, line := range strings.Split(before, "; ") {
			if line != "" {
				s.do(t, line)
			}
		}
		s.Take()
		s.do(t, command)
		told := s.Take()
		if !slices.Equal(told.Effects, effects) {
			t.Errorf("%s; %s: effects %q, want %q", before, command, told.Effects, effects)
		}
		if !slices.Equal(told.Events, events) {
			t.Errorf("%s; %s: events %q, want %q", before, command, told.Events, events)
		}
	}
	type all []string
	const pair, gone = "HSET h f 1 g 2", "HSET h f 1 g 2; HPEXPIRE h 50 FIELDS 1 f; sleep"
	f("", "HSET h f v g w", all{"HSET h f v g w"}, all{"h hset h"})
	f("", "HMSET h f v", all{"HMSET h f v"}, all{"h hset h"})
	f("", "HSETNX h f v", all{"HSET h f v"}, all{"h hset h"})
	f(pair, "HSETNX h f v", nil, nil)
	f(gone, "HSETNX h f v", all{"HDEL h f", "HSET h f v"}, all{"h hexpired h", "h hset h"})
	f(pair, "HDEL h f x", all{"HDEL h f x"}, all{"h hdel h"})
	f(pair, "HDEL h f g", all{"HDEL h f g"}, all{"h hdel h", "g del h"})
	f(pair, "HDEL h x", nil, nil)
	f("", "HINCRBY h f 3", all{"HINCRBY h f 3"}, all{"h hincrby h"})
	f(gone, "HINCRBY h f 3", all{"HDEL h f", "HINCRBY h f 3"}, all{"h hexpired h", "h hincrby h"})
	f("", "HINCRBYFLOAT h f 0.5", all{"HSET h f 0.5"}, all{"h hincrbyfloat h"})
	f(pair+"; HEXPIRE h 9 FIELDS 1 f", "HINCRBYFLOAT h f 0.5", all{"HSETEX h PXAT 1009000 FIELDS 1 f 1.5"}, all{"h hincrbyfloat h"})
	f(pair, "HGETALL h", nil, nil)

	// What has expired goes when it is looked for by name, and the key with the last.
	f(gone, "HGET h f", all{"HDEL h f"}, all{"h hexpired h"})
	f(gone, "HSTRLEN h f", all{"HDEL h f"}, all{"h hexpired h"})
	f(gone, "HEXISTS h f", all{"HDEL h f"}, all{"h hexpired h"})
	f(gone, "HMGET h g f f", all{"HDEL h f"}, all{"h hexpired h"})
	f(gone, "HRANDFIELD h", all{"HDEL h f"}, all{"h hexpired h"})
	f(gone, "HGETALL h", nil, nil)
	f(gone, "HLEN h", nil, nil)
	f(gone+"; HDEL h g", "HGET h f", all{"HDEL h f"}, all{"h hexpired h", "g del h"})
	f(gone+"; HDEL h g", "HINCRBY h f 1", all{"HDEL h f", "HINCRBY h f 1"}, all{"h hexpired h", "g del h", "h hincrby h"})

	f(pair, "HEXPIRE h 10 FIELDS 3 f x g", all{"HPEXPIREAT h 1010000 FIELDS 2 f g"}, all{"h hexpire h"})
	f(pair, "HPEXPIREAT h 1010000 NX FIELDS 1 f", all{"HPEXPIREAT h 1010000 FIELDS 1 f"}, all{"h hexpire h"})
	f(pair, "HPEXPIRE h 10 XX FIELDS 1 f", nil, nil)
	f(pair, "HEXPIREAT h 1 FIELDS 2 f f", all{"HDEL h f"}, all{"h hdel h"})
	f(pair, "HEXPIREAT h 1 FIELDS 2 f g", all{"HDEL h f g"}, all{"h hdel h", "g del h"})
	f(gone, "HEXPIRE h 10 FIELDS 2 f g", all{"HDEL h f", "HPEXPIREAT h 1010100 FIELDS 1 g"}, all{"h hexpired h", "h hexpire h"})
	f(pair, "HPERSIST h FIELDS 1 f", nil, nil)
	f(pair+"; HEXPIRE h 9 FIELDS 1 f", "HPERSIST h FIELDS 2 f g", all{"HPERSIST h FIELDS 1 f"}, all{"h hpersist h"})

	f(pair, "HGETDEL h FIELDS 2 f x", all{"HDEL h f"}, all{"h hdel h"})
	f(pair, "HGETDEL h FIELDS 2 f g", all{"HDEL h f g"}, all{"h hdel h", "g del h"})
	f(pair, "HGETEX h FIELDS 1 f", nil, nil)
	f(pair, "HGETEX h EX 10 FIELDS 2 f x", all{"HPEXPIREAT h 1010000 FIELDS 1 f"}, all{"h hexpire h"})
	f(pair, "HGETEX h PXAT 1 FIELDS 1 f", all{"HDEL h f"}, all{"h hdel h"})
	f(pair, "HGETEX h PERSIST FIELDS 1 f", nil, nil)
	f(pair+"; HEXPIRE h 9 FIELDS 1 f", "HGETEX h PERSIST FIELDS 2 f g", all{"HPERSIST h FIELDS 1 f"}, all{"h hpersist h"})
	f("", "HSETEX h FIELDS 1 f v", all{"HSETEX h FIELDS 1 f v"}, all{"h hset h"})
	f("", "HSETEX h FNX EX 10 FIELDS 1 f v", all{"HSETEX h PXAT 1010000 FIELDS 1 f v"}, all{"h hset h", "h hexpire h"})
	f(pair, "HSETEX h FNX FIELDS 2 f v i w", nil, nil)
	f(pair, "HSETEX h FXX KEEPTTL FIELDS 1 f v", all{"HSETEX h FIELDS 1 f v"}, all{"h hset h"})
	f(gone, "HSETEX h FXX FIELDS 1 f v", all{"HDEL h f"}, all{"h hexpired h"})
	f(pair, "HSETEX h PXAT 1 FIELDS 2 f v x w", all{"HDEL h f"}, all{"h hset h", "h hdel h"})
	f("", "HSETEX h PXAT 1 FIELDS 1 f v", nil, all{"h hset h", "h hdel h", "g del h"})
	f(gone+"; HDEL h g", "HSETEX h FIELDS 1 x v NX", all{"HDEL h f", "HSETEX h FIELDS 1 x v"}, all{"h hexpired h", "g del h", "h hset h"})
	f(pair, "HPEXPIREAT h 9007199254740991 FIELDS 1 f", all{"HPEXPIREAT h 70368744177663 FIELDS 1 f"}, all{"h hexpire h"})
}

// While expiry is held, what has expired stays, and is not seen.
func TestExpiryHeld(t *testing.T) {
	s := newStage(t)
	f := func(line, want string) {
		t.Helper()
		if got := s.do(t, line).String(); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	s.do(t, "HSET h f 1 g 2 i 3")
	s.do(t, "HPEXPIRE h 50 FIELDS 2 f g")
	s.Set.ExpiryHeld.Add(1)
	s.do(t, "sleep")
	f("HGET h f", "(nil)")
	f("HLEN h", "(integer) 3")
	f("HRANDFIELD h", `"i"`)
	f("HRANDFIELD h -300000000", "(error) ERR value is out of range")
	f("HRANDFIELD h -2", "1) \"i\"\n2) \"i\"")
	f("HRANDFIELD h 3 WITHVALUES", "1) \"i\"\n2) \"3\"")
	f("HSETEX h KEEPTTL FIELDS 1 f new", "(integer) 1")
	f("HPTTL h FIELDS 2 f g", "1) (integer) -1\n2) (integer) -2")
	f("HGETALL h", "1) \"f\"\n2) \"new\"\n3) \"i\"\n4) \"3\"")
	s.Set.ExpiryHeld.Add(-1)
	f("HGET h g", "(nil)")
	f("HLEN h", "(integer) 2")
}

// HRANDFIELD picks each field about equally often, in small hashes and large ones.
func TestRandomIsFair(t *testing.T) {
	for _, n := range []int{10, 600} {
		s := newStage(t)
		for i := range n {
			s.do(t, fmt.Sprintf("HSET h f%d %d", i, i))
		}
		for _, count := range []int{-1000, 2, n / 2, n - 1} {
			picks := map[string]int{}
			total := 0
			for total < 100*n {
				for _, e := range s.do(t, fmt.Sprint("HRANDFIELD h ", count)).Elems {
					picks[e.Text()]++
					total++
				}
			}
			if len(picks) != n {
				t.Errorf("%d of %d fields are picked by %d", len(picks), n, count)
			}
			for field, times := range picks {
				if mean := total / n; times < mean/2 || times > mean*2 {
					t.Errorf("%s of %d is picked %d times by %d, on average %d", field, n, times, count, mean)
				}
			}
			seen := map[string]bool{}
			for _, e := range s.do(t, fmt.Sprint("HRANDFIELD h ", count)).Elems {
				if count > 0 && seen[e.Text()] {
					t.Errorf("%s is picked twice by %d", e.Text(), count)
				}
				seen[e.Text()] = true
			}
		}
	}
}
