//go:build linux

package chaos

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// An outcome is what a client knows of a command.
type outcome uint8

const (
	unknown outcome = iota // it may have run, or may yet
	refused                // it never runs
	done
)

const null = "(nil)"

// A result is what has come of a command.
type result struct {
	outcome        outcome
	text           string // of the reply; elements have spaces between them
	err            error  // nil if it is done, and its reply is no error
	address        string
	sent, answered time.Time
}

// A client never sends a command twice. Owned by one goroutine.
type client struct {
	id       int
	rand     *rand.Rand
	patience time.Duration
	// greeting is sent first on each connection, if there is one.
	greeting []string
	// address is where it sends. After trouble that is any of the alternatives, if it has some.
	address      string
	alternatives []string
	// leaders are what MOVED has said, by slot; nil unless it follows that.
	leaders map[int]string
	slot    int

	conns    map[string]*testkit.Conn
	sequence int // counts its operations
}

func (c *client) hangUp() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	c.conns = nil
}

// route chooses the node for the next commands.
func (c *client) route(key string) {
	c.slot = slot.Of([]byte(key))
	c.address = cmp.Or(c.leaders[c.slot], c.address)
}

func (c *client) tryElsewhere() {
	if delete(c.leaders, c.slot); c.alternatives != nil {
		c.address = pick(c.rand, c.alternatives...)
	}
}

// send writes all commands at once.
func (c *client) send(commands ...[]string) []result {
	conn, fresh, err := c.connect()
	if err != nil {
		c.tryElsewhere()
		return slices.Repeat([]result{{outcome: refused, err: err}}, len(commands))
	}
	if fresh && c.greeting != nil { // without waiting, so that commands also reach a node that is paused
		return c.send(append([][]string{c.greeting}, commands...)...)[1:]
	}
	var request []byte
	for _, words := range commands {
		request = resp.AppendCommandString(request, words...)
	}
	results := slices.Repeat([]result{{address: c.address, sent: time.Now()}}, len(commands))
	err = conn.Write(request)
	for i := range results {
		if err == nil {
			err = c.receive(conn, &results[i])
		}
		results[i].err = cmp.Or(err, results[i].err)
	}
	if err != nil {
		c.hangUp()
		c.tryElsewhere()
	}
	return results
}

func (c *client) connect() (conn *testkit.Conn, fresh bool, err error) {
	if conn = c.conns[c.address]; conn != nil {
		return conn, false, nil
	}
	if conn, err = testkit.Dial("tcp", c.address); err != nil {
		return nil, false, err
	}
	if c.conns == nil {
		c.conns = map[string]*testkit.Conn{}
	}
	c.conns[c.address] = conn
	return conn, true, nil
}

// receive takes any error for a reply but those that promise that nothing has run. No model accepts it.
func (c *client) receive(conn *testkit.Conn, r *result) error {
	v, err := conn.Receive(c.patience)
	if err != nil {
		return err
	}
	if r.outcome, r.text, r.err, r.answered = done, textOf(v), v.Err(), time.Now(); r.err == nil {
		return nil
	}
	switch words := strings.Fields(r.text); words[0] {
	case "MOVED":
		if r.outcome = refused; c.leaders != nil {
			at, _ := strconv.Atoi(words[1])
			c.leaders[at] = words[2]
		}
	case "CLUSTERDOWN", "TRYAGAIN", "LOADING", "EXECABORT", "UNBLOCKED":
		r.outcome = refused
		c.tryElsewhere()
	case "MISCONF": // a backend's checkpoint may meet the fault of a disk before the Raft log does, which ends the node
		if text := strings.ToLower(r.text); strings.Contains(text, syscall.EIO.Error()) || strings.Contains(text, syscall.ENOSPC.Error()) {
			r.outcome = refused
			c.tryElsewhere()
		}
	}
	return nil
}

func textOf(v resp.Value) string {
	if v.Null {
		return null
	}
	var elements []string
	for _, e := range v.Elems {
		elements = append(elements, textOf(e))
	}
	return v.Text() + strings.Join(elements, " ")
}

// exec runs commands as a transaction. One that WATCH has aborted is refused.
func (c *client) exec(commands ...[]string) result {
	r := c.send(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})...)[len(commands)+1]
	if r.text == null {
		r.outcome = refused
	}
	return r
}

// watch watches keys and reads them. Unless the result has an error, exec has to follow.
func (c *client) watch(keys ...string) result {
	results := c.send(append([]string{"WATCH"}, keys...), append([]string{"MGET"}, keys...))
	for _, r := range results {
		if r.err != nil {
			c.hangUp()
			return r
		}
	}
	return results[1]
}

// unique is a number that no client uses again.
func (c *client) unique() string {
	c.sequence++
	return strconv.Itoa(c.sequence*clientsMax + c.id)
}
