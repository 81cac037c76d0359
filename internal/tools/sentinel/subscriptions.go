package sentinel

import (
	"slices"
	"sync/atomic"

	"hyperkv/internal/glob"
	"hyperkv/resp"
)

const (
	// A client may have subscriptionsMax channels, and as many patterns, of up to channelBytesMax each. More are refused.
	subscriptionsMax = 128
	channelBytesMax  = 256

	errSubscriptions resp.Error = "ERR too many or too long channels for the Sentinel port"
)

// A subscriptionKind tells channels from patterns.
type subscriptionKind int

const (
	byChannel subscriptionKind = iota
	byPattern
)

// prefix is what the replies of the kind begin with.
func (k subscriptionKind) prefix() string { return [...]string{"", "p"}[k] }

// subscriptions are those of one client. Guarded by client.mu, but for delivering.
type subscriptions struct {
	names [2][]string // by kind
	// delivering reports whether deliverEvents runs, which it does from the first subscription on.
	delivering atomic.Bool
}

func (s *subscriptions) count() int { return len(s.names[byChannel]) + len(s.names[byPattern]) }

// onlyListens reports whether the client could not tell replies from messages.
func (c *client) onlyListens() bool { return c.reply.Proto == 2 && c.subscriptions.count() > 0 }

// SUBSCRIBE channel [channel ...], PSUBSCRIBE pattern [pattern ...]
func subscribe(kind subscriptionKind) func(*client, [][]byte) error {
	return func(c *client, args [][]byte) error {
		names := &c.subscriptions.names[kind]
		if len(*names)+len(args[1:]) > subscriptionsMax || slices.ContainsFunc(args, func(name []byte) bool { return len(name) > channelBytesMax }) {
			return errSubscriptions
		}
		if !c.subscriptions.delivering.Swap(true) {
			c.server.running.Go(c.deliverEvents)
		}
		for _, name := range args[1:] {
			if !slices.Contains(*names, string(name)) {
				*names = append(*names, string(name))
			}
			c.noteChoice(string(name))
			c.confirm(kind.prefix()+"subscribe", string(name))
		}
		return nil
	}
}

// UNSUBSCRIBE [channel ...], PUNSUBSCRIBE [pattern ...]
func unsubscribe(kind subscriptionKind) func(*client, [][]byte) error {
	return func(c *client, args [][]byte) error {
		names, verb := &c.subscriptions.names[kind], kind.prefix()+"unsubscribe"
		var dropped []string
		for _, name := range args[1:] {
			dropped = append(dropped, string(name))
		}
		if dropped == nil {
			dropped = slices.Clone(*names)
		}
		if len(dropped) == 0 {
			c.reply.Push(3)
			c.bulks(verb)
			c.reply.Null()
			return c.reply.Int(int64(c.subscriptions.count()))
		}
		for _, name := range dropped {
			*names = slices.DeleteFunc(*names, func(held string) bool { return held == name })
			c.confirm(verb, name)
		}
		return nil
	}
}

func (c *client) confirm(verb, name string) {
	c.reply.Push(3)
	c.bulks(verb, name)
	c.reply.Int(int64(c.subscriptions.count()))
}

// deliverEvents runs until the connection ends.
func (c *client) deliverEvents() {
	for {
		select {
		case e := <-c.events:
			if !c.respond(func() error { c.writeEvent(e); return nil }) {
				c.hangUp()
			}
		case <-c.ctx.Done():
			return
		}
	}
}

func (c *client) writeEvent(e event) {
	c.closing = c.closing || e.closesSubscribers() && c.subscriptions.count() > 0
	text := e.text(c)
	if text == "" {
		return
	}
	if slices.Contains(c.subscriptions.names[byChannel], e.channel) {
		c.reply.Push(3)
		c.bulks("message", e.channel, text)
	}
	for _, pattern := range c.subscriptions.names[byPattern] {
		if glob.Match([]byte(pattern), []byte(e.channel)) {
			c.reply.Push(4)
			c.bulks("pmessage", pattern, e.channel, text)
		}
	}
}
