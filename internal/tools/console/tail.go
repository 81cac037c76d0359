package console

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/quantity"
)

const (
	// tailMessagesMax is how many messages wait for the next poll. One more drops the oldest.
	tailMessagesMax = 200
	// tailShownBytesMax is where a message and a channel's name are cut.
	tailShownBytesMax = 2 << 10
	// tailReplyBytesMax bounds a message that is read. A longer message ends the tail.
	tailReplyBytesMax = 16 << 20
	// tailIdleMax ends a tail that is not polled. A browser runs the timers of a hidden tab once a minute.
	tailIdleMax = 90 * time.Second
)

// A tailRequest starts a tail if it has a Kind, stops it if it has Stop, and otherwise polls the tail with the ID.
type tailRequest struct {
	Kind    string // "channel", "pattern" or "shard"
	Channel []byte
	ID      int
	Stop    bool
}

// A tailAnswer has the messages since the last poll.
type tailAnswer struct {
	ID       int       `json:"id"`
	Messages []message `json:"messages"`
	Dropped  int       `json:"dropped"`
	// Ended says why no more messages will come.
	Ended string `json:"ended,omitempty"`
}

type message struct {
	Millis  int64  `json:"millis"`
	Channel []byte `json:"channel"`
	Data    []byte `json:"data"`
	Bytes   int    `json:"bytes"`
}

// tails is the one subscription of a session; a new one replaces it. Safe for concurrent use.
type tails struct {
	mu      sync.Mutex // guards what follows
	pending tailAnswer
	stop    context.CancelFunc // nil before the first tail
	idle    *time.Timer
}

func (s *session) tail(_ context.Context, q tailRequest) (tailAnswer, error) {
	if q.Kind == "" {
		return s.tails.poll(q.ID, q.Stop), nil
	}
	command := map[string]string{"channel": "SUBSCRIBE", "pattern": "PSUBSCRIBE", "shard": "SSUBSCRIBE"}[q.Kind]
	if command == "" {
		return tailAnswer{}, refusal{http.StatusBadRequest, "The kind of a subscription is channel, pattern or shard."}
	}
	conn, _, err := s.console.connect(s.who)
	if err != nil {
		return tailAnswer{}, err
	}
	if _, err := conn.Do(command, string(q.Channel)); err != nil {
		conn.Close()
		return tailAnswer{}, err
	}
	return tailAnswer{ID: s.tails.start(s.ctx, conn)}, nil
}

// start takes over a connection that has subscribed, and returns the ID of the tail.
func (t *tails) start(ctx context.Context, conn *client.Conn) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stop != nil {
		t.stop()
		t.idle.Stop()
	}
	ctx, t.stop = context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { conn.Close() })
	t.pending, t.idle = tailAnswer{ID: t.pending.ID + 1}, time.AfterFunc(tailIdleMax, t.stop)
	conn.SetPatience(0)
	conn.SetReplyBytesMax(tailReplyBytesMax)
	go t.listen(conn, t.pending.ID, t.stop)
	return t.pending.ID
}

func (t *tails) listen(conn *client.Conn, id int, stop func()) {
	defer stop()
	update := func(change func(*tailAnswer)) {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.pending.ID == id {
			change(&t.pending)
		}
	}
	cut := func(b []byte) []byte { return bytes.Clone(b[:min(len(b), tailShownBytesMax)]) }
	for {
		v, err := conn.Receive()
		if err != nil || len(v.Elems) < 3 || !bytes.HasSuffix(v.Elems[0].Str, []byte("message")) {
			why := "The subscription has ended."
			if _, long := errors.AsType[*client.UnreadableError](err); long {
				why = "The subscription has ended at a message of more than " + quantity.Bytes(tailReplyBytesMax) + "."
			}
			update(func(a *tailAnswer) { a.Ended = why })
			return
		}
		channel, data := v.Elems[len(v.Elems)-2].Str, v.Elems[len(v.Elems)-1].Str
		m := message{time.Now().UnixMilli(), cut(channel), cut(data), len(data)}
		update(func(a *tailAnswer) {
			if len(a.Messages) == tailMessagesMax {
				a.Messages, a.Dropped = a.Messages[1:], a.Dropped+1
			}
			a.Messages = append(a.Messages, m)
		})
	}
}

func (t *tails) poll(id int, stop bool) tailAnswer {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stop == nil || id != t.pending.ID {
		return tailAnswer{ID: id, Ended: "Another tab of this session has started a tail."}
	}
	if t.idle.Reset(tailIdleMax); stop {
		t.stop()
	}
	answer := t.pending
	t.pending.Messages, t.pending.Dropped = nil, 0
	return answer
}
