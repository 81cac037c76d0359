package keys_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	strs "strings"
	"sync"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/streams"
	"hyperkv/engine/internal/commands/strings"
	"hyperkv/internal/effect"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
	"hyperkv/shard"
)

// elsewhere is another server, whose keys a test reads, and in whose silence it can act.
type elsewhere struct {
	t *testing.T
	// before is called with each command before it is done; an error ends the connection.
	before func(args []string) error

	mu      sync.Mutex
	keys    map[string]string // payloads
	heard   []string
	replies []string
	dials   int
	reused  bool
	ending  chan struct{}
}

func (s *elsewhere) Errand(f func(<-chan struct{}) error) error { return f(s.ending) }

func (s *elsewhere) Dial(string, int, string, time.Duration) (engine.Peer, bool, error) {
	s.dials++
	return s, s.reused && s.dials == 1, nil
}

func (s *elsewhere) Send(args ...[]byte) error {
	words := make([]string, len(args))
	for i := range args {
		words[i] = string(args[i])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := "+OK"
	switch _, there := s.keys[words[min(1, len(words)-1)]]; words[0] {
	case "RESTORE":
		if there && !slices.Contains(words[4:], "REPLACE") {
			reply = "-BUSYKEY Target key name already exists."
		} else {
			s.keys[words[1]] = words[3]
		}
		words[3] = "payload"
	case "DEL":
		delete(s.keys, words[1])
		reply = ":1"
	}
	s.heard = append(s.heard, strs.Join(words, " "))
	s.replies = append(s.replies, reply)
	return nil
}

// Receive lets the test act while the reply is on its way.
func (s *elsewhere) Receive() ([]byte, error) {
	s.mu.Lock()
	next, reply := s.heard[len(s.heard)-len(s.replies)], s.replies[0]
	s.replies = s.replies[1:]
	s.mu.Unlock()
	if s.before != nil {
		if err := s.before(strs.Fields(next)); err != nil {
			return nil, err
		}
	}
	return []byte(reply), nil
}

func (s *elsewhere) Done(bool) {}

func (s *elsewhere) Kept() int { return 0 }

// departing is a server whose MIGRATE leads to elsewhere, and a client of it.
func departing(t *testing.T, before func(args []string) error) (*familykit.Server, *testkit.Conn, *elsewhere) {
	t.Helper()
	s := familykit.Serve(t, map[string]string{"worker_threads": "3"}, keys.Family, containers, strings.Family, streams.Family, engine.Transactions)
	other := &elsewhere{t: t, keys: map[string]string{}, before: before}
	s.SetPeers(other)
	return s, s.Dial(t).(*testkit.Conn), other
}

func answer(t *testing.T, c testkit.Client, line string) string {
	t.Helper()
	v, err := c.Do(strs.Fields(line)...)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return v.String()
}

const migrateIt = "MIGRATE there 1 k 0 60000"

// What others do to a key while it is on its way is not lost, and not undone.
func TestMigrateWhileOthersWrite(t *testing.T) {
	for _, test := range []struct {
		name, begin, meanwhile, command string
		reply, left                     string // of GET or XLEN there
		heard                           []string
	}{
		{"nothing", "SET k 1", "", migrateIt, "OK", "(nil)", []string{"SELECT 0", "RESTORE k 0 payload"}},
		{"changed", "SET k 1", "INCR k", migrateIt, "OK", "(nil)",
			[]string{"SELECT 0", "RESTORE k 0 payload", "RESTORE k 0 payload REPLACE"}},
		{"deleted", "SET k 1", "DEL k", migrateIt, "OK", "(nil)", []string{"SELECT 0", "RESTORE k 0 payload", "DEL k"}},
		{"flushed", "SET k 1", "FLUSHALL", migrateIt, "OK", "(nil)", []string{"SELECT 0", "RESTORE k 0 payload", "DEL k"}},
		{"copied", "SET k 1", "INCR k", migrateIt + " COPY", "OK", `"2"`, []string{"SELECT 0", "RESTORE k 0 payload"}},
		{"another key", "SET k 1", "SET l 1", migrateIt, "OK", "(nil)", []string{"SELECT 0", "RESTORE k 0 payload"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var other testkit.Client
			done := false
			s, c, there := departing(t, func(args []string) error {
				if args[0] == "RESTORE" && !done && test.meanwhile != "" {
					done = true
					answer(t, other, test.meanwhile)
				}
				return nil
			})
			other = s.Dial(t)
			answer(t, c, test.begin)
			if got := answer(t, c, test.command); got != test.reply {
				t.Errorf("%s", got)
			}
			if got := answer(t, c, "GET k"); got != test.left {
				t.Errorf("left: %s", got)
			}
			if !slices.Equal(there.heard, test.heard) {
				t.Errorf("the other server was sent %q, want %q", there.heard, test.heard)
			}
			// What is there now is the last that was here.
			if payload, ok := there.keys["k"]; ok && test.name == "changed" {
				if v, err := c.Do("RESTORE", "k", "0", payload); err != nil || v.Err() != nil {
					t.Fatal(v, err)
				}
				if got := answer(t, c, "GET k"); got != `"2"` {
					t.Errorf("the other server has %s", got)
				}
			}
		})
	}
}

// MIGRATE notices what the groups of a stream read meanwhile.
func TestMigrateStreamWhileItIsRead(t *testing.T) {
	var other testkit.Client
	acknowledged := false
	s, c, there := departing(t, func(args []string) error {
		if args[0] == "RESTORE" && !acknowledged {
			acknowledged = true
			answer(t, other, "XACK k g 1-1")
		}
		return nil
	})
	other = s.Dial(t)
	for _, line := range []string{"XADD k 1-1 a b", "XGROUP CREATE k g 0", "XREADGROUP GROUP g c STREAMS k >"} {
		answer(t, c, line)
	}
	if got := answer(t, c, migrateIt); got != "OK" {
		t.Error(got)
	}
	if v, err := c.Do("RESTORE", "k", "0", there.keys["k"]); err != nil || v.Err() != nil {
		t.Fatal(v, err)
	}
	if got := answer(t, c, "XPENDING k g"); !strs.HasPrefix(got, "1) (integer) 0") {
		t.Errorf("pending there: %s", got)
	}
}

// When the other server fails in the middle, what it has accepted is gone here, and all else stays.
func TestMigrateIsCutOff(t *testing.T) {
	restored := 0
	s, c, there := departing(t, func(args []string) error {
		if args[0] == "RESTORE" {
			if restored++; restored == 4 {
				return errors.New("gone")
			}
		}
		return nil
	})
	var mu sync.Mutex
	var recorded []string
	s.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		c.SetEffects(func(_ []*shard.Shard, effects []effect.Effect) {
			mu.Lock()
			defer mu.Unlock()
			for _, e := range effects {
				recorded = append(recorded, fmt.Sprintf("%s %s", e.Args[0], e.Args[1]))
			}
		})
	})
	line := "MIGRATE there 1  0 60000 KEYS"
	words := strs.Split(line, " ")
	for i := range 10 {
		key := "k" + strconv.Itoa(i)
		answer(t, c, "SET "+key+" x")
		words = append(words, key, key) // twice is once
	}
	mu.Lock()
	recorded = nil
	mu.Unlock()
	v, err := c.Do(words...)
	if err != nil || v.Err() == nil || v.Err().Error() != "IOERR error or timeout reading to target instance" {
		t.Errorf("%v %v", v, err)
	}
	if got := answer(t, c, "EXISTS k0 k1 k2"); got != "(integer) 0" {
		t.Errorf("%s of the accepted keys are here", got)
	}
	if got := answer(t, c, "EXISTS k3 k4 k5 k6 k7 k8 k9"); got != "(integer) 7" {
		t.Errorf("%s of the others are here", got)
	}
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(recorded, []string{"DEL k0", "DEL k1", "DEL k2"}) {
		t.Errorf("recorded: %q", recorded)
	}
	if there.dials != 1 {
		t.Errorf("%d connections", there.dials)
	}
}

// While one MIGRATE waits, others are served, and a second one of the same key comes behind it.
func TestMigrateWaitsAlone(t *testing.T) {
	reached, goOn := make(chan struct{}), make(chan struct{})
	var once sync.Once
	s, c, there := departing(t, func(args []string) error {
		if args[0] == "RESTORE" {
			once.Do(func() { close(reached); <-goOn })
		}
		return nil
	})
	answer(t, c, "SET k 1")
	c.Send(strs.Fields(migrateIt + " REPLACE")...)
	<-reached
	second, third := s.Dial(t).(*testkit.Conn), s.Dial(t)
	second.Send(strs.Fields(migrateIt + " REPLACE")...)
	if got := answer(t, third, "GET k"); got != `"1"` {
		t.Errorf("meanwhile: %s", got)
	}
	for i := range 20 {
		answer(t, third, "SET other"+strconv.Itoa(i)+" 1")
	}
	close(goOn)
	if v, err := c.Receive(time.Minute); err != nil || v.String() != "OK" {
		t.Error(v, err)
	}
	if v, err := second.Receive(time.Minute); err != nil || v.String() != "NOKEY" {
		t.Error(v, err)
	}
	if _, ok := there.keys["k"]; !ok {
		t.Error("the key is on neither server")
	}
}

// A server that has become a replica meanwhile keeps its keys, and a paused one waits.
func TestMigrateWhileClosed(t *testing.T) {
	var s *familykit.Server
	var c *testkit.Conn
	s, c, _ = departing(t, func(args []string) error {
		if args[0] == "RESTORE" {
			s.CloseToWrites(true)
		}
		return nil
	})
	answer(t, c, "SET k 1")
	if got := answer(t, c, migrateIt); got != "(error) "+resp.ErrReadOnly.Error() {
		t.Error(got)
	}
	if got := answer(t, c, "GET k"); got != `"1"` {
		t.Error(got)
	}

	s, c, _ = departing(t, func(args []string) error {
		if args[0] == "RESTORE" {
			s.Pause(30*time.Millisecond, false)
		}
		return nil
	})
	answer(t, c, "SET k 1")
	if got := answer(t, c, migrateIt); got != "OK" {
		t.Error(got)
	}
	if actions, _ := s.PauseInfo(); actions != "none" {
		t.Error("the key was deleted during the pause")
	}

	// A server that ends does not wait for the pause.
	s, c, there := departing(t, func(args []string) error {
		if args[0] == "RESTORE" {
			s.Pause(time.Hour, false)
		}
		return nil
	})
	there.ending = make(chan struct{})
	close(there.ending)
	answer(t, c, "SET k 1")
	if got := answer(t, c, migrateIt); got != "(error) "+keys.ErrEnding.Error() {
		t.Error(got)
	}
	if got := answer(t, c, "GET k"); got != `"1"` {
		t.Error(got)
	}
}

// A key that is never at rest stays here, and the client is told.
func TestMigrateRestless(t *testing.T) {
	var other testkit.Client
	s, c, _ := departing(t, func(args []string) error {
		if args[0] == "RESTORE" {
			answer(t, other, "INCR k")
		}
		return nil
	})
	other = s.Dial(t)
	answer(t, c, "SET k 1")
	if got := answer(t, c, "MIGRATE there 1 k 0 20"); got != "(error) "+keys.ErrRestless.Error() {
		t.Error(got)
	}
	if got := answer(t, c, "EXISTS k"); got != "(integer) 1" {
		t.Error(got)
	}
}

// A connection that was kept, and closed by the other side, is no reason to fail.
func TestMigrateReconnects(t *testing.T) {
	first := true
	_, c, there := departing(t, func([]string) (err error) {
		if first {
			first, err = false, errors.New("closed long ago")
		}
		return err
	})
	there.reused = true
	answer(t, c, "SET k 1")
	if got := answer(t, c, migrateIt); got != "OK" || there.dials != 2 {
		t.Error(got, there.dials)
	}
}

func TestMigrateArguments(t *testing.T) {
	s, c, there := departing(t, nil)
	f := func(line, want string) {
		t.Helper()
		words := strs.Split(line, " ") // two spaces are an empty word
		v, err := c.Do(words...)
		if err != nil {
			t.Fatal(err)
		}
		if got := strs.TrimPrefix(v.String(), "(error) "); got != want {
			t.Errorf("%s: %s", line, got)
		}
	}
	f("SET k 1", "OK")
	f("MIGRATE there 1 k 0", "ERR wrong number of arguments for 'migrate' command")
	f("MIGRATE there 1 nokey 0 0", "NOKEY")
	f("MIGRATE there 1 k x 0", "ERR value is not an integer or out of range")
	f("MIGRATE there 1 k 0 x", "ERR value is not an integer or out of range")
	f("MIGRATE there 1 k 0 0 MOVE", "ERR syntax error")
	f("MIGRATE there 1 k 0 0 AUTH", "ERR syntax error")
	f("MIGRATE there 1 k 0 0 AUTH2 me", "ERR syntax error")
	f("MIGRATE there 1 k 0 0 KEYS k", keys.ErrMigrateKeys.Error())
	f("MIGRATE there 1  0 0 KEYS", "NOKEY")
	if there.dials != 0 {
		t.Error("it has connected for nothing")
	}
	f("MULTI", "OK")
	f("MIGRATE there 1 k 0 0", keys.ErrMigrateExec.Error())
	f("DISCARD", "OK")
	f("MIGRATE there 1  7 0 COPY AUTH2 me secret REPLACE KEYS k", "OK")

	s.Shards.SlowNanos.Store(0)
	f("MIGRATE there 1 nokey 0 0 AUTH secret", "NOKEY")
	s.Shards.SlowNanos.Store(-1)
	var logged string
	for _, arg := range s.Slowlog.Get(1)[0].Args {
		logged += string(arg) + " "
	}
	if want := "MIGRATE there 1 nokey 0 0 AUTH (redacted) "; logged != want {
		t.Errorf("the slow log has %s", logged)
	}
	if want := []string{"AUTH me secret", "SELECT 7", "RESTORE k 0 payload REPLACE"}; !slices.Equal(there.heard, want) {
		t.Errorf("sent: %q", there.heard)
	}

	var args [][]byte
	for _, word := range strs.Split("MIGRATE h 1  0 0 AUTH keys COPY AUTH2 me secret KEYS auth k", " ") {
		args = append(args, []byte(word))
	}
	shown := ""
	for _, word := range keys.RedactMigrate(args) {
		shown += string(word) + " "
	}
	if want := "MIGRATE h 1  0 0 AUTH (redacted) COPY AUTH2 (redacted) (redacted) KEYS auth k "; shown != want {
		t.Errorf("shown as %s", shown)
	}
	if keys, err := keys.MigrateKeys(args); err != nil || !slices.Equal(keys, []int{13, 14}) {
		t.Errorf("the keys are at %d, %v", keys, err)
	}
	if keys, _ := keys.MigrateKeys(args[:6]); !slices.Equal(keys, []int{3}) {
		t.Errorf("the key is at %d", keys)
	}

	s.SetPeers(nil)
	f("MIGRATE there 1 k 0 0", keys.ErrNoNetwork.Error())
}
