package durability

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A bank has accounts on all shards. What they have together never changes.
const (
	accounts   = 12
	perAccount = 100

	// transfers moves money between accounts, and notes that in a list. It never ends once it has
	// called as many commands as its first argument says.
	transfers = `
local steps, last = 0, tonumber(ARGV[1])
local function call(...)
  if steps == last then while true do end end
  steps = steps + 1
  return redis.call(...)
end
for i = 2, #ARGV, 3 do
  local from, to, amount = 'account:' .. ARGV[i], 'account:' .. ARGV[i + 1], tonumber(ARGV[i + 2])
  if tonumber(call('GET', from)) >= amount then
    call('DECRBY', from, amount)
    call('RPUSH', 'notes', from .. ' ' .. to)
    call('INCRBY', to, amount)
  end
end
return steps`
	// transferSteps is how many commands it calls for the transfers of one script.
	transferSteps = 12
)

func account(i int) string { return "account:" + strconv.Itoa(i) }

// transferring is the command that makes three transfers and stops for good before a step.
func transferring(round, last int, declared bool) []string {
	args := []string{"EVAL", transfers}
	if declared {
		args = append(args, strconv.Itoa(accounts+1), "notes")
		for i := range accounts {
			args = append(args, account(i))
		}
	} else {
		args = append(args, "0")
	}
	args = append(args, strconv.Itoa(last))
	for i := range 3 {
		args = append(args, strconv.Itoa((round+i)%accounts), strconv.Itoa((round+5*i+1)%accounts), "1")
	}
	return args
}

// checkBank says what the accounts have together, seen at one moment.
func checkBank(c testkit.Doer) error {
	args := []string{"MGET"}
	for i := range accounts {
		args = append(args, account(i))
	}
	v, err := c.Do(args...)
	if err != nil {
		return err
	}
	if v.Err() != nil {
		return v.Err()
	}
	sum := 0
	for _, e := range v.Elems {
		n, err := strconv.Atoi(e.Text())
		if err != nil {
			return err
		}
		sum += n
	}
	if sum != accounts*perAccount {
		return fmt.Errorf("the accounts have %d together, not %d: %v", sum, accounts*perAccount, v)
	}
	return nil
}

// A script that is killed before any of its steps has changed nothing, whether it has declared its keys or not
// and also inside EXEC, and nobody sees what it was about to change. Neither does anything of it come back
// when the server ends meanwhile.
func TestKilledScripts(t *testing.T) {
	for _, shards := range []int{1, 2, 5} {
		t.Run(strconv.Itoa(shards), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			start := func() *testkit.Server {
				return systemtest.StartDurable(t, dir, "always", shards, "--enable-debug-command", "yes")
			}
			s := start()
			c := testkit.Connect(t, s)
			for i := range accounts {
				testkit.Must(t, c, "SET", account(i), strconv.Itoa(perAccount))
			}
			killTransfers(t, s)
			if t.Failed() {
				return
			}
			for last := 0; last <= transferSteps; last += 1 + shards%2 {
				c := testkit.Connect(t, s)
				want := testkit.Digest(t, c)
				if err := c.Send(transferring(last, last, last%3 > 0)...); err != nil {
					t.Fatal(err)
				}
				if last == transferSteps {
					if v, err := c.Receive(testkit.Patience); err != nil || v.Int != transferSteps {
						t.Fatalf("%v, %v", v, err)
					}
					want = testkit.Digest(t, c)
				} else if _, err := c.Receive(10 * time.Millisecond); err == nil {
					t.Fatalf("a script comes to an end before step %d", last)
				}
				s.Kill()
				s = start()
				c = testkit.Connect(t, s)
				if err := checkBank(c); err != nil {
					t.Fatalf("killed before step %d: %v", last, err)
				}
				if got := testkit.Digest(t, c); got != want {
					t.Fatalf("killed before step %d: the data is %s, want %s", last, got, want)
				}
			}
		})
	}
}

// killTransfers has scripts killed by SCRIPT KILL before each of their steps, while others look.
func killTransfers(t *testing.T, s *testkit.Server) {
	var readers sync.WaitGroup
	var stop atomic.Bool
	var looks atomic.Int64
	for range 2 {
		c := testkit.Connect(t, s)
		readers.Go(func() {
			for !stop.Load() {
				if err := checkBank(c); err != nil {
					t.Error(err)
					return
				}
				looks.Add(1)
			}
		})
	}
	defer func() {
		stop.Store(true)
		readers.Wait()
		if looks.Load() < transferSteps {
			t.Errorf("others have looked %d times, which says little", looks.Load())
		}
	}()
	victim, killer := testkit.Connect(t, s), testkit.Connect(t, s)
	for last := range transferSteps + 1 {
		for _, how := range []string{"declared", "undeclared", "in EXEC"} {
			digest := testkit.Digest(t, victim)
			if how == "in EXEC" {
				testkit.Must(t, victim, "MULTI")
				testkit.Must(t, victim, "PING")
				testkit.Must(t, victim, transferring(last, last, true)...)
				testkit.Must(t, victim, "INCR", "other")
				testkit.Must(t, victim, "DECR", "other")
				testkit.Must(t, victim, "DEL", "other")
				if err := victim.Send("EXEC"); err != nil {
					t.Fatal(err)
				}
			} else if err := victim.Send(transferring(last, last, how == "declared")...); err != nil {
				t.Fatal(err)
			}
			if last < transferSteps {
				testkit.KillScript(t, killer, "SCRIPT")
			}
			v, err := victim.Receive(testkit.Patience)
			if err != nil {
				t.Fatal(err)
			}
			if how == "in EXEC" {
				if len(v.Elems) != 5 || v.Elems[2].Int != 1 {
					t.Fatalf("killed before step %d in EXEC: %v", last, v)
				}
				v = v.Elems[1]
			}
			if last == transferSteps {
				if v.Int != transferSteps {
					t.Errorf("%s: %v", how, v)
				}
				continue
			}
			if v.Err() == nil || !strings.HasPrefix(v.Err().Error(), "ERR Script killed by user") {
				t.Errorf("killed before step %d, %s: %v", last, how, v)
			}
			if got := testkit.Digest(t, victim); got != digest {
				t.Errorf("killed before step %d, %s: the data is %s, want %s", last, how, got, digest)
			}
		}
	}
}
