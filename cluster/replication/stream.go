package replication

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"

	"hyperkv/resp"
)

// stream is what of the primary's stream was read and not done yet: what stands between
// MULTI and EXEC.
type stream struct {
	open     bool
	raw      []byte
	unit     []Effect
	database int // that it is in

	parser resp.Parser
	args   [][]byte
	asked  bool // by GETACK, for what is not delivered yet
}

// streamLimits are those of a primary's commands: it has checked them.
var streamLimits = resp.Limits{BulkBytesMax: math.MaxInt32, ArgsMax: math.MaxInt32, InlineBytesMax: 64 << 10}

// follow does what the primary does until the connection breaks.
func (l *link) follow(ctx context.Context) error {
	var s stream
	for {
		err := l.takeAll(&s)
		l.node.o.Host.Commit()
		if err = cmp.Or(l.deliver(ctx), err); err != nil {
			return err
		}
		if s.asked {
			s.asked = false
			l.acknowledge()
		}
		if err := l.fill(s.parser.Need()); err != nil {
			return err
		}
	}
}

// takeAll does the commands that have arrived.
func (l *link) takeAll(s *stream) (err error) {
	for used := 0; l.at < len(l.buf); l.at += used {
		if s.args, used, err = s.parser.Next(l.buf[l.at:], &streamLimits, s.args[:0]); err != nil || used == 0 {
			return err
		}
		if err := l.take(s, s.args, l.buf[l.at:l.at+used]); err != nil {
			return err
		}
	}
	return nil
}

// take does one command of the stream, of which raw are the bytes.
func (l *link) take(s *stream, args [][]byte, raw []byte) error {
	name := []byte(nil)
	if len(args) > 0 {
		name = args[0]
	}
	switch {
	case resp.WordIs(name, "SELECT") && len(args) == 2:
		n, err := strconv.Atoi(string(args[1]))
		if err != nil || n < 0 || int64(n) >= l.node.o.Settings.Int("databases") {
			return fmt.Errorf("the primary uses database %.20q, which does not exist here", args[1])
		}
		if s.open {
			s.database = n // if EXEC comes
		} else {
			l.database = n
		}
	case resp.WordIs(name, "MULTI"):
		s.open, s.database = true, l.database
		s.raw, s.unit = s.raw[:0], s.unit[:0]
	case resp.WordIs(name, "EXEC"):
		s.raw = append(s.raw, raw...)
		if s.open {
			l.database = s.database
		}
		s.open = false
		if len(s.unit) == 0 {
			l.relay(s.raw)
			return nil
		}
		l.apply(s.unit, s.raw)
		clear(s.unit)
		return nil
	case len(args) == 0, resp.WordIs(name, "PING"):
	case resp.WordIs(name, "SCRIPT"), resp.WordIs(name, "CLUSTER"): // the primary's script cache and slots are no data
	case resp.WordIs(name, "REPLCONF"):
		if len(args) > 1 && resp.WordIs(args[1], "GETACK") {
			if s.asked = l.node.deliverer != nil; !s.asked {
				l.acknowledge()
			}
		}
	case s.open:
		clone := make([][]byte, len(args))
		for i, arg := range args {
			clone[i] = bytes.Clone(arg)
		}
		s.unit = append(s.unit, Effect{s.database, clone})
	default:
		l.apply([]Effect{{l.database, args}}, raw)
		return nil
	}
	if s.open {
		s.raw = append(s.raw, raw...)
		return nil
	}
	l.relay(raw)
	return nil
}

// relay passes bytes on that change nothing.
func (l *link) relay(raw []byte) {
	l.node.feed.Relay(raw, l.database)
	l.advance(raw)
}

// apply does something and passes it on. A failure is noted before the bytes can be acknowledged.
func (l *link) apply(unit []Effect, raw []byte) {
	if err := l.node.o.Host.Apply(unit, func() { l.node.feed.Relay(raw, l.database) }); err != nil {
		l.node.failedToApply(err)
	}
	l.advance(raw)
}

func (l *link) advance(raw []byte) {
	if l.node.deliverer == nil {
		l.applied.Add(int64(len(raw)))
	}
}
