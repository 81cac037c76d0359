//go:build linux

package chaos

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	transferByExec   = "transfer by EXEC"
	transferByWatch  = "transfer by WATCH"
	transferByScript = "transfer by script"
	audit            = "audit"

	accountCount   = 4
	journalKey     = "{b}journal"
	transferScript = `redis.call('DECRBY', KEYS[1], ARGV[1]) redis.call('INCRBY', KEYS[2], ARGV[1]) return redis.call('RPUSH', KEYS[3], ARGV[2])`
)

// A bank is accounts that always add up to 0, and a journal to which each transfer adds its ID. Safe for concurrent use.
type bank struct {
	accounts []string
	tally    *tally

	mu        sync.Mutex
	transfers map[string]transfer // by ID
}

type transfer struct {
	from, to, amount int
	outcome          outcome
}

func newBank(crossSlot bool, t *tally) *bank {
	b := &bank{tally: t, transfers: map[string]transfer{}}
	for i := range accountCount {
		tag := tags[0]
		if crossSlot {
			tag = tags[i%shards]
		}
		b.accounts = append(b.accounts, fmt.Sprint(tag, "account", i))
	}
	return b
}

func balancesOf(reply string) (balances [accountCount]int, sum int) {
	for i, word := range strings.SplitN(reply, " ", accountCount) {
		balances[i], _ = strconv.Atoi(word) // no key is 0
		sum += balances[i]
	}
	return balances, sum
}

// act makes a transfer or an audit, and says what is wrong with the reply.
func (b *bank) act(c *client) error {
	c.route(journalKey)
	verb := pick(c.rand, transferByExec, transferByWatch, transferByScript, audit)
	var r result
	if verb != audit {
		r = b.transfer(c, verb)
	} else if r = c.send(b.readAccounts())[0]; r.err == nil {
		if _, sum := balancesOf(r.text); sum != 0 {
			r.err = fmt.Errorf("the balances %s add up to %d", r.text, sum)
		}
	}
	if b.tally.count(verb, r); r.outcome == done && r.err != nil {
		return fmt.Errorf("%s at %s, %v: %w", verb, r.address, r.answered, r.err)
	}
	return nil
}

func (b *bank) readAccounts() []string { return append([]string{"MGET"}, b.accounts...) }

func (b *bank) transfer(c *client, verb string) (r result) {
	order, id := c.rand.Perm(accountCount), c.unique()
	t := transfer{from: order[0], to: order[1], amount: 1 + c.rand.IntN(100)}
	from, to, amount, note := b.accounts[t.from], b.accounts[t.to], strconv.Itoa(t.amount), []string{"RPUSH", journalKey, id}
	switch verb {
	case transferByExec:
		r = c.exec([]string{"DECRBY", from, amount}, []string{"INCRBY", to, amount}, note)
	case transferByScript:
		r = c.send([]string{"EVAL", transferScript, "3", from, to, journalKey, amount, id})[0]
	case transferByWatch:
		if r = c.watch(from, to); r.err != nil {
			return r
		}
		time.Sleep(rand.N(*pace))
		had, _ := balancesOf(r.text)
		r = c.exec([]string{"MSET", from, strconv.Itoa(had[0] - t.amount), to, strconv.Itoa(had[1] + t.amount)}, note)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	t.outcome = r.outcome
	b.transfers[id] = t
	return r
}

// check holds the last journal and balances against what the clients were told.
func (b *bank) check(journal, balances string) error {
	var want [accountCount]int
	left := maps.Clone(b.transfers)
	for id := range strings.FieldsSeq(journal) {
		t, known := left[id]
		if delete(left, id); !known {
			return fmt.Errorf("transfer %s was made more often than asked for", id)
		} else if t.outcome == refused {
			return fmt.Errorf("transfer %s was refused and made", id)
		}
		want[t.from] -= t.amount
		want[t.to] += t.amount
	}
	for id, t := range left {
		if t.outcome == done {
			return fmt.Errorf("transfer %s was acknowledged and lost", id)
		}
	}
	if got, _ := balancesOf(balances); got != want {
		return fmt.Errorf("the balances are %v, and by the journal %v", got, want)
	}
	return nil
}

func TestBankCheck(t *testing.T) {
	b := bank{transfers: map[string]transfer{"a": {0, 1, 5, done}, "b": {1, 2, 3, unknown}, "c": {2, 3, 1, refused}}}
	f := func(journal, balances, want string) {
		t.Helper()
		if err := b.check(journal, balances); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", journal, err, want)
		}
	}
	f("a", "-5 5 (nil) (nil)", "<nil>")
	f("b a", "-5 2 3 0", "<nil>")
	f("b", "0 -3 3 0", "lost")
	f("a a", "-10 10 0 0", "more often")
	f("a c", "-5 5 -1 1", "refused")
	f("a", "-5 2 3 0", "by the journal")
}
