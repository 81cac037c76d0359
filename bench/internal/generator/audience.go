package generator

import (
	"fmt"

	"hyperkv/resp"
)

// An audience hears what a run publishes. Its connections say one command, such as SUBSCRIBE, and
// then only listen. They belong to the thread that publishes, which so cannot hurry ahead of them,
// and the run is over when each has heard as many messages as were published.
//
// All messages of a run are equally long, so that bytes tell how many have come.
type audience struct {
	listeners []*conn
	// answered are the PUBLISHes so far that had no error for a reply, and heard the messages
	// that came of them, for all listeners together.
	answered, heard int64
	// measured are those heard within the measured window.
	measured int64
}

// missing is how many messages the listeners still wait for.
func (a *audience) missing() int64 { return a.answered*int64(len(a.listeners)) - a.heard }

// NumberedMessage ends in the number of its request. In an open loop, that tells when it was due.
// The requests draw their numbers in order, out of NumbersMax.
const (
	NumberedMessage = placeData + placeRandom
	// NumbersMax is the Keys.Count of an open loop that publishes a NumberedMessage.
	NumbersMax = 1_000_000_000
)

// listen adds a connection that only listens.
func (w *worker) listen(c *conn) error {
	if err := w.poll.add(c.fd, -1-len(w.listeners)); err != nil {
		return err
	}
	c.listens = true
	w.listeners = append(w.listeners, c)
	return nil
}

// at returns the connection that the poller knows by this index.
func (w *worker) at(index int) *conn {
	if index < 0 {
		return w.listeners[-1-index]
	}
	return w.conns[index]
}

// hear counts the messages in data, of which the last fresh bytes are new.
func (w *worker) hear(c *conn, data []byte, fresh int) error {
	now := w.now()
	w.measureSince(now)
	if c.messageBytes == 0 {
		n, err := resp.SkipValue(data)
		if err != nil {
			return c.lost(fmt.Errorf("unreadable message: %w", err))
		}
		c.messageBytes = n
	}
	count := 0
	if c.messageBytes > 0 {
		count = len(data) / c.messageBytes
	}
	if w.gap > 0 {
		for i := range count {
			message := data[i*c.messageBytes : (i+1)*c.messageBytes]
			number, err := numberOf(message)
			if err != nil {
				return c.lost(err)
			}
			if due := w.dueAt(number); due >= w.measureFrom {
				w.recorders[0].record(now-due, 1)
			}
		}
	}
	c.rest = append(c.rest[:0], data[count*c.messageBytes:]...)
	w.heard += int64(count)
	w.lastReply = now
	if w.measuring {
		w.measured += int64(count)
		w.bytesIn += int64(fresh)
	}
	return nil
}

// numberOf reads the number at the end of a message.
func numberOf(message []byte) (number int64, err error) {
	end := len(message) - len("\r\n")
	if end < RandomDigits {
		return 0, fmt.Errorf("unexpected message %.200q", message)
	}
	for _, digit := range message[end-RandomDigits : end] {
		if digit < '0' || digit > '9' {
			return 0, fmt.Errorf("unexpected message %.200q", message)
		}
		number = number*10 + int64(digit-'0')
	}
	return number, nil
}

// PerMessage tells speed and CPU by the messages that arrived.
func PerMessage(r Result) Result {
	if r.Messages > 0 {
		r.ServerMicros *= float64(r.Requests) / float64(r.Messages)
		r.Rate = float64(r.Messages) / r.Seconds
	}
	return r
}
