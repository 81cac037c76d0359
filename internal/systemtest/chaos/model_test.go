//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

const clientsMax = 20

// An operation is what a client has asked of one key, and what has come of it.
type operation struct {
	client, sequence int
	verb             string // a command, or one of the two ways to compare and set
	value, expected  string
	result
}

const (
	casByScript = "CAS by script"
	casByWatch  = "CAS by WATCH"

	casScript = `if (redis.call('GET', KEYS[1]) or '(nil)') == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2]) end return 'differs'`
)

func (o *operation) reads() bool { return o.verb == "GET" || o.verb == "LRANGE" }

func (o *operation) words(key string) []string {
	switch o.verb {
	case "SET", "APPEND", "RPUSH":
		return []string{o.verb, key, o.value}
	case "LRANGE":
		return []string{o.verb, key, "0", "-1"}
	case "BLPOP":
		return []string{o.verb, key, "0.05"}
	case casByScript:
		return []string{"EVAL", casScript, "1", key, o.expected, o.value}
	}
	return []string{o.verb, key}
}

// apply is what a single server would do. The value of no key is "", and a list has spaces between its elements.
func (o *operation) apply(value string) (next, reply string) {
	switch o.verb {
	case "GET":
		return value, cmp.Or(value, null)
	case "SET":
		return o.value, "OK"
	case "GETDEL":
		return "", cmp.Or(value, null)
	case "INCR":
		n, _ := strconv.Atoi(value)
		return strconv.Itoa(n + 1), strconv.Itoa(n + 1)
	case "APPEND":
		return value + o.value, strconv.Itoa(len(value) + len(o.value))
	case casByScript, casByWatch:
		if cmp.Or(value, null) == o.expected {
			return o.value, "OK"
		}
		return value, "differs"
	case "LRANGE":
		return value, value
	case "RPUSH":
		next = strings.TrimSpace(value + " " + o.value)
		return next, strconv.Itoa(strings.Count(next, " ") + 1)
	case "LPOP", "BLPOP":
		first, rest, _ := strings.Cut(value, " ")
		return rest, cmp.Or(first, null)
	}
	panic(o.verb)
}

func (o *operation) String() string {
	const clock = "15:04:05.000000"
	asked := fmt.Sprintf("%s client %d at %s: %s %s %s", o.sent.Format(clock), o.client, o.address, o.verb, o.expected, o.value)
	if o.outcome == unknown {
		return fmt.Sprintf("%s -> unknown: %v", asked, o.err)
	}
	return fmt.Sprintf("%s -> %s at %s", asked, o.text, o.answered.Format(clock))
}

// A keyState also has the last operation of each client: those of a pipeline overlap in time, and still have an order.
type keyState struct {
	value     string
	sequences [clientsMax]int
}

var keyModel = porcupine.Model{
	Init: func() any { return keyState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, o := state.(keyState), input.(*operation)
		var reply string
		if s.value, reply = o.apply(s.value); o.outcome == unknown {
			return true, s
		}
		inOrder := o.sequence > s.sequences[o.client]
		s.sequences[o.client] = o.sequence
		return inOrder && reply == o.text, s
	},
	DescribeOperation: func(input, _ any) string { return fmt.Sprint(input) },
}

// timed gives an operation with an unknown outcome all time to run. Behind all others is as good as never.
func timed(operations []*operation) (history []porcupine.Operation) {
	for _, o := range operations {
		began, end := operations[0].sent, int64(math.MaxInt64)
		if o.outcome == done {
			end = int64(o.answered.Sub(began))
		}
		history = append(history, porcupine.Operation{ClientId: o.client, Input: o, Call: int64(o.sent.Sub(began)), Return: end})
	}
	return history
}

func TestModel(t *testing.T) {
	// A step is: sent,answered,verb,expected,value,reply. Those that are sent at once are a pipeline.
	f := func(what string, want bool, steps ...string) {
		t.Helper()
		var operations []*operation
		for i, step := range steps {
			w := strings.Split(step, ",")
			o := &operation{sequence: i + 1, verb: w[2], expected: w[3], value: w[4]}
			if o.sent = time.Unix(int64(w[0][0]), 0); w[1] != "?" {
				o.outcome, o.answered, o.text = done, time.Unix(int64(w[1][0]), 0), w[5]
			}
			operations = append(operations, o)
		}
		if got := porcupine.CheckOperations(keyModel, timed(operations)); got != want {
			t.Errorf("%s: linearizable is %v", what, got)
		}
	}
	f("a late write", true, "1,?,INCR,,", "2,3,GET,,,(nil)", "4,5,GET,,,1")
	f("one that never comes", true, "1,?,INCR,,", "2,3,INCR,,,1")
	f("one that comes twice", false, "1,?,INCR,,", "2,3,GET,,,2")
	f("one that is seen and undone", false, "1,?,SET,,7", "2,3,GET,,,7", "4,5,GET,,,(nil)")
	f("a lost element", false, "1,2,RPUSH,,7,1", "3,4,RPUSH,,8,2", "5,6,LRANGE,,,8")
	f("a pipeline", true, "1,2,APPEND,,7,1", "1,2,APPEND,,8,2")
	f("a pipeline out of order", false, "1,2,APPEND,,7,2", "1,2,APPEND,,8,1")
	f("a change that WATCH has missed", false, "1,2,SET,,7,OK", "3,4,CAS by WATCH,(nil),8,OK")
}
