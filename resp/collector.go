package resp

import "hyperkv/internal/longcopy"

// A Collector takes a large command as it arrives. Every byte is looked at once and
// copied once, to where it stays: the arguments belong to the Collector, and to whoever
// takes them from it.
//
//	*4  $4 MSET  $1 a  $9000000 ………  $1 b …
//	       └─ shared ─┘          └ its own memory, made when enough of it has come
//
// It starts where a Parser would, at the first byte of a multibulk command. Owned by the
// connection's session.
type Collector struct {
	parser Parser // stands at the line before an argument
	args   [][]byte
	// missing is how much of the last of args has yet to come, with its line end; 0
	// between two.
	missing int
	// pieces are the beginning of an argument that has no memory yet.
	pieces [][]byte
	// shared is where small arguments are put.
	shared []byte
	bytes  int
	// spare is memory that an earlier command had, lent says that an argument has it now.
	// made is the longest that was made for this command.
	spare, made []byte
	lent        bool
	// discards reports whether Discard was called.
	discards bool
}

const (
	// sharedBytes is how much memory is made at most at a time for small arguments, and
	// sharedFirst how much at first; arguments from sharedMax on get their own.
	sharedBytes = 256 << 10
	sharedFirst = 1 << 10
	sharedMax   = 16 << 10
	// trustBytes is the longest argument that gets its memory when it is announced.
	// Of a longer one, or of the command before it, a trustShare-th must have come.
	trustBytes = 1 << 20
	trustShare = 4
	// argBytes is what an argument costs besides its bytes.
	argBytes = 24
)

// Reset forgets a command whose arguments nobody uses any more. The memory of the longest
// and of the small ones serves the next command.
func (c *Collector) Reset() {
	if cap(c.made) > cap(c.spare) {
		c.spare = c.made
	}
	clear(c.args)
	*c = Collector{args: c.args[:0], shared: c.shared[:0], spare: c.spare}
}

// Spare is how much memory a Collector that was Reset has for the next command.
func (c *Collector) Spare() int { return cap(c.spare) + cap(c.shared) + argBytes*cap(c.args) }

// Bytes is how much memory the command occupies so far.
func (c *Collector) Bytes() int { return c.bytes }

// AnnouncedBytes is about what Bytes will be when the argument under way has arrived.
func (c *Collector) AnnouncedBytes() int {
	if last := len(c.args) - 1; c.missing > 0 && last >= 0 && cap(c.args[last]) < c.parser.bulk {
		return c.bytes + c.missing
	}
	return c.bytes
}

// Discard frees the arguments of a command that has begun. Take then only looks for the command's end.
func (c *Collector) Discard() { *c = Collector{parser: c.parser, missing: c.missing, discards: true} }

// Args are the arguments that are there; the last one may be under way. The slice and
// what it leads to stay as they are once the command is complete.
func (c *Collector) Args() [][]byte { return c.args }

// Whole is how many arguments are there to their ends.
func (c *Collector) Whole() int {
	if c.missing > 0 {
		return len(c.args) - 1
	}
	return len(c.args)
}

// Complete says that the whole command is there.
func (c *Collector) Complete() bool { return c.parser.left == 0 && (len(c.args) > 0 || c.discards) }

// Take takes what it can of data, which is borrowed, and returns how much that was: less
// than all of it when the command is complete, or when data ends within a line, which
// must then come again with what follows. The errors are those of Parser.Next.
func (c *Collector) Take(data []byte, lim *Limits) (n int, err error) {
	if lim == nil {
		lim = &DefaultLimits
	}
	p := &c.parser
	if len(c.args) == 0 && p.left == 0 {
		p.pos = 0
		if n, err = p.count(data, lim); n == 0 {
			return 0, err
		}
	}
	for p.left > 0 {
		if c.missing == 0 {
			p.pos = n
			there, err := p.length(data, lim)
			if !there {
				return n, err
			}
			n = p.pos
			c.begin(p.bulk)
		}
		n += c.fill(data[n:])
		if c.missing > 0 {
			return n, nil
		}
		p.bulk = -1
		p.left--
	}
	return n, nil
}

// begin makes room for an argument of the given size.
func (c *Collector) begin(size int) {
	if c.missing = size + len("\r\n"); c.discards {
		return
	}
	if len(c.args) == cap(c.args) {
		// Two gigabytes of arguments may have been announced.
		grown := make([][]byte, len(c.args), len(c.args)+min(c.parser.left, max(len(c.args), 64)))
		copy(grown, c.args)
		c.args = grown
	}
	c.bytes += argBytes
	switch {
	case size < sharedMax:
		if size > cap(c.shared)-len(c.shared) {
			room := max(min(4*cap(c.shared), sharedBytes), sharedFirst, size)
			c.shared = make([]byte, 0, room)
			c.bytes += room
		}
		from := len(c.shared)
		c.shared = c.shared[:from+size]
		c.args = append(c.args, c.shared[from:from:from+size])
	case size <= cap(c.spare) && !c.lent:
		c.args = append(c.args, c.spare[:0:size])
		c.lent = true
		c.bytes += size
	case size <= max(trustBytes, trustShare*c.bytes):
		c.args = append(c.args, c.make(size))
	default:
		c.args = append(c.args, nil)
	}
}

// make makes memory for an argument.
func (c *Collector) make(size int) []byte {
	room := longcopy.Make(size)
	if size > cap(c.made) {
		c.made = room
	}
	c.bytes += size
	return room
}

// fill adds to the last argument, or skips its line end unseen, and returns how much of
// data that took.
func (c *Collector) fill(data []byte) (n int) {
	if rest := c.missing - len("\r\n"); rest > 0 && !c.discards {
		n = min(len(data), rest)
		c.missing -= n
		if last := &c.args[len(c.args)-1]; cap(*last) >= c.parser.bulk {
			*last = longcopy.Append(*last, data[:n])
		} else {
			c.await(last, data[:n])
		}
		if n < rest {
			return n
		}
	}
	end := min(len(data)-n, c.missing)
	c.missing -= end
	return n + end
}

// await keeps a part of an argument until enough of it is there.
func (c *Collector) await(arg *[]byte, part []byte) {
	size, have := c.parser.bulk, c.parser.bulk+len("\r\n")-c.missing
	if have < size/trustShare {
		if last := len(c.pieces) - 1; last < 0 || len(part) > cap(c.pieces[last])-len(c.pieces[last]) {
			room := max(sharedBytes, len(part))
			c.pieces = append(c.pieces, make([]byte, 0, room))
			c.bytes += room
		}
		last := len(c.pieces) - 1
		c.pieces[last] = append(c.pieces[last], part...)
		return
	}
	whole := longcopy.AppendAll(c.make(size), c.pieces)
	for _, piece := range c.pieces {
		c.bytes -= cap(piece)
	}
	c.pieces = nil
	*arg = longcopy.Append(whole, part)
}
