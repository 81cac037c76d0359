package watch

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// A Prompt is a command line with a connection of its own, which keeps a database and a transaction from one
// line to the next. A command that goes beyond a bound loses the connection, and the next line gets another,
// in the same database. Owned by one goroutine at a time.
type Prompt struct {
	// Wait is how long a command may block, or listen.
	Wait time.Duration
	// Replied, if not nil, gets each command's name in capitals, and its reply, which is valid during the call.
	Replied func(name string, reply resp.Value)

	dial     Dialer
	conn     *client.Conn
	database string
	inMulti  bool
	watching bool
}

// An Answer is what a line has led to.
type Answer struct {
	Lines  []string `json:"lines"`
	Failed bool     `json:"failed,omitempty"`
	// Confirm says that the line has not run: it does when it is given again, as confirmed.
	Confirm bool `json:"confirm,omitempty"`
	// Prompt is what stands before the next line.
	Prompt string `json:"prompt"`
}

const (
	promptReplyBytesMax = 1 << 20
	// answerLinesMax and answerBytesMax bound what is shown of the replies to one line.
	answerLinesMax = 1000
	answerBytesMax = 256 << 10
	messagesMax    = 100
)

// What some commands are to a prompt, by their first word or two.
var (
	// listening commands are answered again and again.
	listening = []string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR"}
	// changingUser would make the connection somebody else's, perhaps of a user without a password.
	changingUser = []string{"AUTH", "HELLO", "RESET", "CLUSTER PROXY"}
	// unruly commands are answered not at all, several times, or with what is no reply.
	unruly = []string{"CLIENT REPLY", "SYNC", "PSYNC", "REPLCONF", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "QUIT"}
	// reporting commands answer with lines of text.
	reporting = []string{"INFO", "CLIENT LIST", "CLIENT INFO", "CLUSTER INFO", "CLUSTER NODES", "MEMORY DOCTOR", "LATENCY DOCTOR", "LOLWUT"}
	// mapping commands make a cluster answer MOVED from then on, where it would have handed commands on.
	mapping = []string{"CLUSTER NODES", "CLUSTER SLOTS", "CLUSTER SHARDS"}
	// drastic commands are confirmed first.
	drastic = []string{"FLUSHALL", "FLUSHDB", "SHUTDOWN", "REPLICAOF", "SLAVEOF"}
)

// NewPrompt returns one that connects for its first line.
func NewPrompt(dial Dialer) *Prompt { return &Prompt{Wait: Patience, dial: dial, database: "0"} }

// Close ends the connection. A later line opens another.
func (p *Prompt) Close() {
	if p.conn != nil {
		p.conn.Close()
	}
	p.conn, p.inMulti, p.watching = nil, false, false
}

// Text is what stands before the next line.
func (p *Prompt) Text() string {
	if p.inMulti {
		return "db" + p.database + "(TX)>"
	}
	return "db" + p.database + ">"
}

// Run runs a line, which is split into words as redis-cli does it.
func (p *Prompt) Run(line string, confirmed bool) Answer {
	a := p.run(line, confirmed)
	a.Prompt = p.Text()
	return a
}

func failure(format string, args ...any) Answer {
	return Answer{Lines: []string{Printable(fmt.Sprintf(format, args...))}, Failed: true}
}

func (p *Prompt) run(line string, confirmed bool) Answer {
	split, ok := resp.SplitArgs([]byte(line), nil)
	if !ok {
		return failure("The quotes do not match.")
	}
	if len(split) == 0 {
		return Answer{}
	}
	var args []string
	for _, arg := range split {
		args = append(args, string(arg))
	}
	name, twoWords := strings.ToUpper(args[0]), strings.ToUpper(strings.Join(args[:min(len(args), 2)], " "))
	among := func(names []string) bool { return slices.Contains(names, name) || slices.Contains(names, twoWords) }
	switch {
	case among(changingUser):
		return failure("This command line stays with its user: log in again to be another.")
	case among(unruly), among(listening) && p.inMulti:
		return failure("This command needs a connection of its own: use redis-cli.")
	case name == "SELECT" && p.inMulti:
		return failure("Select the database before MULTI.")
	case NeedsConfirmation(split) && !confirmed:
		return Answer{Lines: []string{name + " cannot be undone. Enter the line again to run it."}, Confirm: true}
	}
	if err := p.connect(); err != nil {
		return failure("Not sent: %v", err)
	}
	var out output
	until := time.Now().Add(p.Wait)
	if err := p.conn.Send(args...); err != nil {
		return p.giveUp(err)
	}
	v, err := p.receive()
	if err != nil {
		return p.giveUp(err)
	}
	if err = v.Err(); p.Replied != nil {
		p.Replied(name, v)
	}
	if v.Kind == resp.KindBulk && among(reporting) {
		out.report(v.Text())
	} else {
		out.value(v, "")
	}
	if err == nil && among(listening) {
		p.listen(&out, until)
	}
	p.follow(name, args, err)
	if among(mapping) && !p.inMulti && !p.watching {
		p.Close()
	}
	return Answer{Lines: out.finish(), Failed: err != nil}
}

func (p *Prompt) connect() error {
	if p.conn != nil && p.conn.Quiet() {
		return nil
	}
	lost := p.inMulti || p.watching
	if p.Close(); lost {
		return errors.New("the connection has ended, and with it MULTI and WATCH")
	}
	conn, err := p.dial()
	if err != nil {
		return err
	}
	conn.SetPatience(p.Wait)
	conn.SetReplyBytesMax(promptReplyBytesMax)
	if database := p.database; database != "0" {
		if _, err := conn.Do("SELECT", database); err != nil {
			conn.Close()
			p.database = "0"
			return fmt.Errorf("SELECT %s: %w", database, err)
		}
	}
	p.conn = conn
	return nil
}

var errLongReply = errors.New("the reply is too long")

// receive waits for a reply of up to promptReplyBytesMax.
func (p *Prompt) receive() (v resp.Value, err error) {
	raw, err := p.conn.ReceiveRaw()
	if _, unreadable := errors.AsType[*client.UnreadableError](err); unreadable || len(raw) > promptReplyBytesMax {
		return v, errLongReply
	}
	if err == nil {
		v, _, err = resp.ReadValue(raw)
	}
	return v, err
}

// follow notes what a command has done to the connection, whose reply was err or no error.
func (p *Prompt) follow(name string, args []string, err error) {
	switch {
	case name == "EXEC" && p.inMulti, name == "DISCARD" && err == nil:
		p.inMulti, p.watching = false, false
	case err != nil || p.inMulti:
	case name == "MULTI":
		p.inMulti = true
	case name == "WATCH", name == "UNWATCH":
		p.watching = name == "WATCH"
	case name == "SELECT" && len(args) == 2:
		p.database = Printable(args[1])
	}
}

// giveUp ends a command that has no reply within the bounds.
func (p *Prompt) giveUp(err error) Answer {
	p.Close()
	if err == errLongReply {
		return failure("The command has run, but its reply is longer than %s. Ask for a part, as SCAN, LRANGE and GETRANGE do.", bytes(promptReplyBytesMax))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return failure("No reply within %v. A command that waits for a key was given up; another may still run.", p.Wait)
	}
	return failure("The connection has ended without a reply: %v", err)
}

// listen shows messages until a time, and ends the connection.
func (p *Prompt) listen(out *output, until time.Time) {
	defer p.Close()
	for range messagesMax {
		p.conn.SetPatience(max(time.Until(until), 1))
		v, err := p.receive()
		if err == errLongReply {
			out.add("(stopped listening at a message of more than " + bytes(promptReplyBytesMax) + ")")
			return
		} else if err != nil {
			out.add(fmt.Sprintf("(stopped listening after %v)", p.Wait))
			return
		}
		out.value(v, "")
	}
	out.add(fmt.Sprintf("(stopped listening after %d messages)", messagesMax))
}
