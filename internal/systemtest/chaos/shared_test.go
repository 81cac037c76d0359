//go:build linux

package chaos

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"hyperkv/internal/testkit"
)

// sharedState is the model of one user, one library and one setting.
type sharedState struct {
	user      bool
	passwords uint // of the user, as bits
	library   int  // its version; 0 for none
	setting   int
}

// A sharedOperation is a command with a small number. The replies to most commands depend on the state.
type sharedOperation struct {
	verb   string
	number int
}

var sharedVerbs = []string{"add password", "add password", "remove password", "remove password", "delete user", "load", "load", "delete library", "set"}

const firstSetting = 128

func (o sharedOperation) words() []string {
	number := strconv.Itoa(o.number)
	switch o.verb {
	case "add password":
		return []string{"ACL", "SETUSER", "ann", ">" + number}
	case "remove password":
		return []string{"ACL", "SETUSER", "ann", "<" + number}
	case "delete user":
		return []string{"ACL", "DELUSER", "ann"}
	case "load":
		return []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('version', function() return " + number + " end)"}
	case "delete library":
		return []string{"FUNCTION", "DELETE", "lib"}
	}
	return []string{"CONFIG", "SET", "slowlog-max-len", number}
}

// apply returns the next state, and how the reply begins.
func (o sharedOperation) apply(s sharedState) (sharedState, string) {
	switch bit := uint(1) << o.number; o.verb {
	case "add password":
		s.user, s.passwords = true, s.passwords|bit
	case "remove password":
		if s.passwords&bit == 0 {
			return s, "ERR Error in ACL SETUSER modifier"
		}
		s.passwords &^= bit
	case "delete user":
		reply := map[bool]string{true: "1", false: "0"}[s.user]
		s.user, s.passwords = false, 0
		return s, reply
	case "load":
		if s.library != 0 && s.library != o.number {
			return s, "ERR Library 'lib' already exists"
		}
		s.library = o.number
		return s, "lib"
	case "delete library":
		s.library = 0
	case "set":
		s.setting = o.number
	}
	return s, "OK"
}

// sharedModel takes a sharedState for an input as the reading of that state.
var sharedModel = porcupine.Model{
	Init: func() any { return sharedState{setting: firstSetting} },
	Step: func(state, input, output any) (bool, any) {
		o, changes := input.(sharedOperation)
		if !changes {
			return state == input, state
		}
		next, reply := o.apply(state.(sharedState))
		r := output.(result)
		return r.outcome == unknown || strings.HasPrefix(r.text, reply), next
	},
}

// A sharedHistory is what administrators have done to users, libraries and settings, at all nodes. Safe for concurrent use.
type sharedHistory struct {
	began time.Time

	mu         sync.Mutex
	operations []porcupine.Operation
}

// administer has some clients of the run do that.
func (r *run) administer(clients int, meanPause time.Duration) *sharedHistory {
	h := &sharedHistory{began: time.Now()}
	for range clients {
		c := r.newClient()
		c.patience = 15 * time.Second // each unknown outcome doubles the search for an order
		r.employ(c, meanPause, h.act)
	}
	return h
}

func (h *sharedHistory) act(c *client) {
	c.tryElsewhere()
	o := sharedOperation{pick(c.rand, sharedVerbs...), 1 + c.rand.IntN(3)}
	var r result
	if c.rand.IntN(5) > 0 {
		r = c.send(o.words())[0]
	} else if r = c.exec(o.words()); strings.HasPrefix(r.text, "ERR") { // as a read is, this is the node's own view
		r.outcome = refused
	}
	if r.outcome == refused || strings.HasPrefix(r.text, "NOAUTH") {
		return
	}
	operation := porcupine.Operation{Input: o, Output: r, Call: int64(r.sent.Sub(h.began)), Return: math.MaxInt64}
	if r.outcome == done {
		operation.Return = int64(r.answered.Sub(h.began))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, operation)
}

// sharedStateOf reads what a node has.
func sharedStateOf(n *node) (s sharedState, ok bool) {
	c := client{address: n.address(), patience: 10 * time.Second}
	defer c.hangUp()
	results := c.send([]string{"ACL", "GETUSER", "ann"}, []string{"FUNCTION", "LIST", "WITHCODE"}, []string{"CONFIG", "GET", "slowlog-max-len"})
	if slices.ContainsFunc(results, func(r result) bool { return r.err != nil }) {
		return s, false
	}
	s.user = results[0].text != null
	for number, hash := range []string{1: "6b86b273ff34fce1", 2: "d4735e3a265e16ee", 3: "4e07408562bedb8b"} {
		if hash != "" && strings.Contains(results[0].text, hash) {
			s.passwords |= 1 << number
		}
	}
	if _, code, has := strings.Cut(results[1].text, "return "); has {
		s.library = int(code[0] - '0')
	}
	_, err := fmt.Sscanf(results[2].text, "slowlog-max-len %d", &s.setting)
	return s, err == nil
}

// check is called after the run's verdict: all members end equal, and the history with that end is linearizable.
func (h *sharedHistory) check(r *run) {
	r.t.Helper()
	var last sharedState
	now := int64(time.Since(h.began))
	r.await("all nodes to have the same users, libraries and settings", func() bool {
		var ok bool
		last, ok = sharedStateOf(r.members[0])
		return ok && !slices.ContainsFunc(r.members[1:], func(n *node) bool { s, ok := sharedStateOf(n); return !ok || s != last })
	})
	all := append(h.operations, porcupine.Operation{Input: last, Call: now, Return: int64(time.Since(h.began))})
	if verdict := porcupine.CheckOperationsTimeout(sharedModel, all, awaitPatience); verdict != porcupine.Ok {
		for _, o := range all {
			r.events.Printf("%v to %v: %+v: %+v", time.Duration(o.Call), time.Duration(o.Return), o.Input, o.Output)
		}
		r.t.Errorf("the history of users, libraries and settings is %s", verdict)
	}
	r.t.Logf("%d changes of users, libraries and settings", len(h.operations))
}

func TestChangesOfUsersLibrariesAndSettingsAreLinearizable(t *testing.T) {
	t.Parallel()
	m := mixer{startRun(t, setup{nodes: 3, replicas: 3, fsync: "everysec", smallDisks: true}, testkit.Seed(t)), map[string]int{}}
	h := m.administer(4, 30*time.Millisecond)
	for range 3 {
		m.sleep(2 * time.Second)
		m.overlap(theServer, theNetwork)
		m.restore()
	}
	m.await("enough changes", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return len(h.operations) >= 200
	})
	m.finish()
	h.check(m.run)
}

// Nodes of both versions change entries in turn, and all end with all changes.
func expectSharingBesideReleasedNode(c *cluster, nodes ...*node) {
	for i, n := range nodes {
		for _, words := range [][]string{{"ACL", "SETUSER", "ann", ">" + strconv.Itoa(i+1)}, sharedOperation{"set", i}.words(), {"FUNCTION", "FLUSH"}, sharedOperation{"load", i + 1}.words()} {
			c.await(fmt.Sprint(words), func() bool { return c.tell(n, words...) == nil })
		}
		want := sharedState{user: true, passwords: 4<<i - 2, library: i + 1, setting: i}
		c.await(fmt.Sprintf("all nodes to have %+v", want), func() bool {
			return !slices.ContainsFunc(nodes, func(n *node) bool { s, _ := sharedStateOf(n); return s != want })
		})
	}
}
