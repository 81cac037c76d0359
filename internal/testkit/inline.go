package testkit

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// An Inline is the client of a cluster's story. It sends inline commands, several at once if semicolons are between them, and
// shows replies on one line.
type Inline struct {
	testing.TB
	*Conn
}

// Post sends commands, and reads nothing.
func (c Inline) Post(commands string) {
	c.Helper()
	if err := c.Write([]byte(strings.ReplaceAll(commands, ";", "\r\n") + "\r\n")); err != nil {
		c.Fatal(err)
	}
}

// Next reads one reply.
func (c Inline) Next() string {
	v, err := c.Receive(Patience)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "(silence)"
	} else if err != nil {
		return "(closed)"
	}
	return show(v)
}

// Ask sends commands, and returns their replies with semicolons between them.
func (c Inline) Ask(commands string) string {
	c.Helper()
	c.Post(commands)
	var replies []string
	for range strings.Count(commands, ";") + 1 {
		replies = append(replies, c.Next())
	}
	return strings.Join(replies, "; ")
}

// Expect compares the replies; … stands for any text.
func (c Inline) Expect(commands, want string) {
	c.Helper()
	if got := c.Ask(commands); !Matches(got, want) {
		c.Fatalf("%s\n got: %.2000s\nwant: %s", commands, got, want)
	}
}

// Hears compares the next reply or message.
func (c Inline) Hears(want string) {
	c.Helper()
	if got := c.Next(); !Matches(got, want) {
		c.Fatalf("got %.2000s, want %s", got, want)
	}
}

// Awaits repeats commands until their replies fit.
func (c Inline) Awaits(commands, want string) {
	c.Helper()
	Eventually(c, commands+" to answer "+want, func() bool { return Matches(c.Ask(commands), want) })
}

// Fill sets so many keys.
func (c Inline) Fill(prefix string, keys int, value string) {
	c.Helper()
	for i := 0; i < keys; i += 100 {
		var commands []string
		for n := i; n < min(i+100, keys); n++ {
			commands = append(commands, fmt.Sprintf("SET %s%d %s", prefix, n, value))
		}
		if got := c.Ask(strings.Join(commands, ";")); strings.Trim(got, "OK; ") != "" {
			c.Fatal(got)
		}
	}
}

// Transfer has a node lead a group, and asks no other node.
func (c Inline) Transfer(node, group int) {
	c.Helper()
	name := NodeName(node)
	c.Expect(fmt.Sprint("CLUSTER TRANSFER ", name, " ", group), "OK")
	c.AwaitStatus("a transfer", func(s *topology.Status) bool { return topology.Name(s.Leaders[group]) == name })
}

// Move gives slots to a shard, and waits until the move is over.
func (c Inline) Move(slots string, shard int) {
	c.Helper()
	c.Expect(fmt.Sprint("CLUSTER MOVE ", slots, " ", shard), "OK")
	c.AwaitStatus("a move", func(s *topology.Status) bool { return s.Topology.Move == nil })
}

// AwaitStatus waits until the client's node sees something.
func (c Inline) AwaitStatus(what string, reached func(*topology.Status) bool) {
	c.Helper()
	Eventually(c, what, func() bool {
		s, err := topology.DecodeStatus([]byte(Must(c, c, "CLUSTER", "STATUS").Text()))
		return err == nil && reached(s)
	})
}

// Count has the client raise counters in four shards, in pipelines, until stop is called. Any reply but the next
// number fails the test: so nothing is refused, lost, doubled or overtaken.
func (c Inline) Count() (stop func()) {
	name := rand.Text()
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for n, last := 1, false; !last; n += 2 {
			last = stopped.Load()
			keys := []string{"b", "c", "d", "a", "b", "c", "d", "a"}
			_ = c.Write([]byte("INCR {" + strings.Join(keys, "}"+name+"\r\nINCR {") + "}" + name + "\r\n")) // the replies tell
			for i, key := range keys {
				if got := c.Next(); got != strconv.Itoa(n+i/4) {
					c.Errorf("the counter in the shard of %s: %s, want %d", key, got, n+i/4)
					return
				}
			}
			time.Sleep(time.Millisecond)
		}
	})
	stop = func() { stopped.Store(true); running.Wait() }
	c.Cleanup(stop)
	return stop
}

// show is a reply on one line.
func show(v resp.Value) string {
	if len(v.Elems) == 0 {
		return strings.NewReplacer("(integer) ", "", "(error) ", "", `"`, "").Replace(v.String())
	}
	var all []string
	for _, e := range v.Elems {
		all = append(all, show(e))
	}
	return fmt.Sprint(all)
}

// Matches reports whether a text fits a pattern of Expect.
func Matches(text, pattern string) bool {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*") + "$").MatchString(text)
}

// AwaitBlocked waits until so many commands are blocked at the client's node, forwarded ones included, and closes the client.
func (c Inline) AwaitBlocked(count int) {
	c.Helper()
	defer c.Close()
	c.Awaits("INFO clients", fmt.Sprintf(`…blocked_clients:%d\r…`, count))
}

// AwaitSameData waits until the nodes of two clients have equal digests.
func (c Inline) AwaitSameData(other Inline) {
	c.Helper()
	Eventually(c, "equal digests", func() bool { return c.Ask("DEBUG DIGEST") == other.Ask("DEBUG DIGEST") })
}
