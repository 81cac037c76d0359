package server_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// next is what a subscriber hears next, as words: "message news hello".
func next(t *testing.T, c *testkit.Conn) string {
	t.Helper()
	v, err := c.Receive(testkit.Patience)
	if err != nil {
		t.Fatal(err)
	}
	return words(v)
}

func words(v resp.Value) string {
	var all []string
	for _, e := range v.Elems {
		if e.Kind == resp.KindInt {
			all = append(all, strconv.FormatInt(e.Int, 10))
		} else {
			all = append(all, e.Text())
		}
	}
	return strings.Join(all, " ")
}

// Many publish to many, on several loops. Every subscriber hears each publisher in its order,
// nothing twice, and nothing is missing between its first reply and its last. Who unsubscribes at the
// same moment may be counted and not hear the message.
func TestMessagesInOrder(t *testing.T) {
	const publishers, subscribers, each = 4, 9, 4000
	_, addr := inProcess(t, testkit.ServerOptions{Shards: 3, Inline: true})
	var told, heard, heardByStaying atomic.Int64
	var publishing, hearing sync.WaitGroup
	over := make(chan struct{})
	for i := range subscribers {
		c := dial(t, "tcp", addr)
		if i%2 == 1 {
			testkit.Must(t, c, "HELLO", "3")
		}
		how, name := "SUBSCRIBE", "ch"
		if i%3 == 2 {
			how, name = "PSUBSCRIBE", "c[h]*"
		}
		stays := i < 5 // the others come and go
		if stays {
			testkit.Must(t, c, how, name)
		}
		hearing.Go(func() {
			r := rand.New(rand.NewPCG(uint64(i), 1))
			last := make(map[string]int)
			subscribed := stays
			for left := 0; ; {
				if !stays && left == 0 {
					select {
					case <-over:
						if !subscribed {
							return
						}
					default:
					}
					if subscribed {
						how = strings.Replace(how, "SUB", "UNSUB", 1)
					} else {
						how = strings.Replace(how, "UNSUB", "SUB", 1)
					}
					if err := c.Send(how, name); err != nil {
						t.Error(err)
						return
					}
					left = -1
				}
				v, err := c.Receive(testkit.Patience)
				if err != nil {
					t.Errorf("subscriber %d: %v", i, err)
					return
				}
				text := v.Elems[len(v.Elems)-1].Text()
				switch kind := v.Elems[0].Text(); {
				case strings.HasSuffix(kind, "subscribe"):
					subscribed, left = !strings.Contains(kind, "unsub"), 0
					if subscribed {
						left = 1 + r.IntN(500)
					}
					clear(last)
					continue
				case text == "end":
					if stays {
						return
					}
					left = 0
					continue
				}
				heard.Add(1)
				if stays {
					heardByStaying.Add(1)
				}
				if left > 0 {
					left--
				}
				by, number, _ := strings.Cut(text, " ")
				n, _ := strconv.Atoi(number)
				if before, known := last[by]; known && n != before+1 || !known && stays && n != 0 {
					t.Errorf("subscriber %d hears %s behind %d", i, text, before)
					return
				}
				last[by] = n
			}
		})
	}
	for p := range publishers {
		c := dial(t, "tcp", addr)
		publishing.Go(func() {
			r := rand.New(rand.NewPCG(uint64(p), 2))
			for i := 0; i < each; {
				var burst []byte
				var replies []bool // which are numbers
				n := min(1+r.IntN(40), each-i)
				inMulti := r.IntN(4) == 0
				if inMulti {
					burst = resp.AppendCommandString(burst, "MULTI")
					replies = append(replies, false)
				}
				for range n {
					burst = resp.AppendCommandString(burst, "PUBLISH", "ch", fmt.Sprint(p, " ", i))
					replies = append(replies, !inMulti)
					i++
					if !inMulti && r.IntN(5) == 0 {
						burst = resp.AppendCommandString(burst, "SET", "key"+strconv.Itoa(r.IntN(20)), "value")
						replies = append(replies, false)
					}
				}
				if inMulti {
					burst = resp.AppendCommandString(burst, "EXEC")
					replies = append(replies, true)
				}
				if err := c.Write(burst); err != nil {
					t.Error(err)
					return
				}
				for _, counts := range replies {
					v, err := c.Receive(testkit.Patience)
					if err == nil {
						err = v.Err()
					}
					if err != nil {
						t.Error(err)
						return
					}
					if counts {
						told.Add(v.Int)
						for _, e := range v.Elems {
							told.Add(e.Int)
						}
					}
				}
			}
		})
	}
	publishing.Wait()
	close(over)
	c := dial(t, "tcp", addr)
	for range 20 { // those who come and go may wait for more
		testkit.Must(t, c, "PUBLISH", "ch", "end")
		time.Sleep(5 * time.Millisecond)
	}
	hearing.Wait()
	if n := heardByStaying.Load(); n != publishers*each*5 {
		t.Errorf("%d messages were heard by those who stay", n)
	}
	if off := told.Load() - heard.Load(); off < -1000 || off > 1000 {
		t.Errorf("the publishers were told of %d messages, %d were heard", told.Load(), heard.Load())
	}
}

// Whoever acts after a message was published finds it delivered: who leaves has heard it, and who
// comes does not.
func TestMessagesBeforeAndAfter(t *testing.T) {
	_, addr := inProcess(t, testkit.ServerOptions{Shards: 4, Inline: true})
	publisher := dial(t, "tcp", addr)
	var subscribers []*testkit.Conn
	for range 8 {
		subscribers = append(subscribers, dial(t, "tcp", addr))
	}
	is := func(c *testkit.Conn, want string) {
		t.Helper()
		if have := next(t, c); have != want {
			t.Fatalf("%q, want %q", have, want)
		}
	}
	for i := range 500 {
		s := subscribers[i%len(subscribers)]
		text := strconv.Itoa(i)
		expect(t, publisher, "(integer) 0", "PUBLISH", "ch", "early")
		s.Send("SUBSCRIBE", "ch")
		is(s, "subscribe ch 1")
		expect(t, publisher, "(integer) 1", "PUBLISH", "ch", text)
		s.Send("UNSUBSCRIBE", "ch")
		is(s, "message ch "+text)
		is(s, "unsubscribe ch 0")
	}
}

// A subscriber that does not read is closed at the limit of its class. Nobody waits for it: not
// its publishers, nor those who listen to the same channel.
func TestSlowSubscriber(t *testing.T) {
	_, addr := inProcess(t, testkit.ServerOptions{Shards: 2, Inline: true,
		Flags: map[string]string{"client_output_buffer_limit": "pubsub 2mb 0 0"}})
	publisher := dial(t, "tcp", addr)
	for _, size := range []int{1000, 100_000} {
		var slow, quick []*testkit.Conn
		for range 3 {
			s, q := dial(t, "tcp", addr), dial(t, "tcp", addr)
			testkit.Must(t, s, "SUBSCRIBE", "ch")
			testkit.Must(t, q, "SUBSCRIBE", "ch")
			slow, quick = append(slow, s), append(quick, q)
		}
		message := strings.Repeat("x", size)
		const bursts, burstBytes = 32, 500_000 // the quick ones read each burst, so they never come near the limit
		for burst := range bursts {
			for range burstBytes / size {
				testkit.Must(t, publisher, "PUBLISH", "ch", message)
			}
			for _, c := range quick {
				for i := range burstBytes / size {
					if v, err := c.Receive(testkit.Patience); err != nil || len(v.Elems) != 3 || len(v.Elems[2].Str) != size {
						t.Fatalf("message %d of burst %d: %v", i, burst, err)
					}
				}
			}
		}
		expect(t, publisher, "(integer) 3", "PUBLISH", "ch", "end")
		for _, c := range slow {
			for {
				_, err := c.Receive(testkit.Patience)
				if errors.Is(err, os.ErrDeadlineExceeded) {
					t.Fatal("a subscriber that did not read is still there")
				}
				if err != nil {
					break
				}
			}
		}
		for _, c := range quick {
			c.Close()
		}
		for ask(t, publisher, "PUBSUB", "CHANNELS") != "(empty array)" {
			time.Sleep(time.Millisecond)
		}
	}
	if n := infoField(t, publisher, "client_output_buffer_limit_disconnections"); n != "6" {
		t.Errorf("%s clients were closed because of their limit", n)
	}
}

func infoField(t *testing.T, c *testkit.Conn, name string) string {
	t.Helper()
	_, rest, _ := strings.Cut(testkit.Must(t, c, "INFO", "everything").Text(), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

// One client may subscribe to very much, and leave.
func TestManySubscriptions(t *testing.T) {
	_, addr := inProcess(t, testkit.ServerOptions{Shards: 2, Inline: true})
	c, other := dial(t, "tcp", addr), dial(t, "tcp", addr)
	const channels, patterns = 100_000, 10_000
	for _, how := range []string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"} {
		channels := channels
		if how != "SUBSCRIBE" {
			channels = patterns
		}
		args := []string{how}
		for i := range channels {
			args = append(args, "ch"+strconv.Itoa(i))
		}
		c.Send(args...)
		for range channels {
			if !strings.HasPrefix(next(t, c), strings.ToLower(how)) {
				t.Fatal("no reply")
			}
		}
	}
	if n := infoField(t, other, "pubsub_patterns"); n != strconv.Itoa(patterns) {
		t.Errorf("there are %s patterns", n)
	}
	expect(t, other, "(integer) 2", "PUBLISH", "ch7777", "hello")
	for _, want := range []string{"message ch7777 hello", "pmessage ch7777 ch7777 hello"} {
		if have := next(t, c); have != want {
			t.Errorf("%q, want %q", have, want)
		}
	}
	c.Send("PUNSUBSCRIBE")
	for range patterns {
		next(t, c)
	}
	expect(t, other, "(integer) 1", "PUBLISH", "ch7777", "hello")
	c.Close()
	testkit.Eventually(t, "the client subscribes to nothing", func() bool { return infoField(t, other, "pubsub_clients") == "0" })
	expect(t, other, "(empty array)", "PUBSUB", "CHANNELS")
	expect(t, other, "(empty array)", "PUBSUB", "SHARDCHANNELS")
}

// What is beyond the limits is refused, each by itself.
func TestLimitsOfChannels(t *testing.T) {
	_, addr := inProcess(t, testkit.ServerOptions{Shards: 2, Inline: true,
		Flags: map[string]string{"pubsub_max_channels": "3", "pubsub_max_subscribers_per_channel": "2"}})
	a, b, c := dial(t, "tcp", addr), dial(t, "tcp", addr), dial(t, "tcp", addr)
	f := func(c *testkit.Conn, want string, args ...string) {
		t.Helper()
		c.Send(args...)
		for line := range strings.SplitSeq(want, ", ") {
			v, err := c.Receive(testkit.Patience)
			if have := words(v); err != nil || have != line && !strings.Contains(v.String(), line) {
				t.Errorf("%q: %v %v, want %s", args, v, err, line)
			}
		}
	}
	f(a, "subscribe x 1, subscribe y 2", "SUBSCRIBE", "x", "y")
	f(b, "psubscribe z* 1, ERR max number of channels reached", "PSUBSCRIBE", "z*", "q*")
	f(b, "subscribe y 2", "SUBSCRIBE", "y")
	f(c, "subscribe x 1, ERR max number of subscribers of this channel reached, ERR max number of channels", "SUBSCRIBE", "x", "y", "z")
	f(b, "punsubscribe z* 1", "PUNSUBSCRIBE")
	f(b, "unsubscribe y 0", "UNSUBSCRIBE")
	f(c, "subscribe y 2, subscribe z 3", "SUBSCRIBE", "y", "z")
}

// Subscribers leave in the middle of everything.
func TestSubscribersThatVanish(t *testing.T) {
	_, addr := inProcess(t, testkit.ServerOptions{Shards: 3, Inline: true})
	stop := make(chan struct{})
	var publishing, rest sync.WaitGroup
	for range 2 {
		c := dial(t, "tcp", addr)
		publishing.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := c.Do("PUBLISH", "ch", strings.Repeat("x", rand.IntN(3000))); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 6 {
		rest.Go(func() {
			for range 60 {
				c, err := testkit.Dial("tcp", addr)
				if err != nil {
					t.Error(err)
					return
				}
				c.Write(resp.AppendCommandString(resp.AppendCommandString(nil, "SUBSCRIBE", "ch", "other"), "PSUBSCRIBE", "c*"))
				for range rand.IntN(50) {
					if _, err := c.Receive(testkit.Patience); err != nil && !testkit.IsClosed(err) {
						t.Error(err)
					}
				}
				c.Close()
			}
		})
	}
	rest.Wait()
	close(stop)
	publishing.Wait()
	c := dial(t, "tcp", addr)
	testkit.AwaitReply(t, c, "1) \"ch\"\n2) (integer) 0", "PUBSUB", "NUMSUB", "ch")
	expect(t, c, "(empty array)", "PUBSUB", "CHANNELS")
	expect(t, c, "(integer) 0", "PUBSUB", "NUMPAT")
}
