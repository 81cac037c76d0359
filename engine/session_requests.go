package engine

import "hyperkv/internal/invariant"

// A request is a parsed command that has not been dispatched.
type request struct {
	args [][]byte
	size int // as it was sent
}

// A requestReader is the only parser of client input. It hands out the commands of one session in their order:
//
//	sessionInput.parsed ──► ahead ──► data[used:]
//	have waited; owned      parsed ahead; borrowed      not parsed yet
//
// Disk prefetch and batches of scripts look at the commands behind the command at hand with peek. What they have seen is
// not parsed again: next takes it from ahead. When the session stops, end copies the commands that were parsed and not
// dispatched into the session. Owned by the loop, and in use from begin to end or abandon.
type requestReader struct {
	input *sessionInput
	data  []byte
	used  int
	size  int // of the request that was parsed or taken last
	count int // of the commands that were parsed since begin

	ahead      []request
	aheadFirst int // the requests before it have been taken
	aheadArgs  [][]byte
	aheadBytes int
}

// aheadMax and aheadBytesMax bound what is parsed ahead. At either, peek finds nothing until all of it has been taken.
const (
	aheadMax      = 2 * burstMax
	aheadBytesMax = 1 << 20
)

// begin starts to read a session's commands: those that have waited, and then those in data, which is borrowed.
func (r *requestReader) begin(s *Session, data []byte) {
	invariant.Assert(r.input == nil, "a loop reads the input of two sessions at once")
	r.input, r.data, r.used, r.count = &s.input, data, 0, 0
}

// end keeps the commands that were parsed ahead, and returns how many bytes of data have been parsed.
func (r *requestReader) end() (used int) {
	if len(r.ahead) > 0 {
		r.input.keepParsed(r.ahead[r.aheadFirst:])
		r.dropAhead()
	}
	r.input, r.data = nil, nil
	return r.used
}

// abandon is end for a caller that has only looked at data, which the session will be fed from a command's first byte.
func (r *requestReader) abandon() {
	r.input.parser.Reset()
	r.input, r.data = nil, nil
}

// parse appends the arguments of the next command in data. It appends nothing if that command is incomplete. After an
// error the command is still there, and the next call fails in the same way.
func (r *requestReader) parse(args [][]byte) ([][]byte, error) {
	for {
		all, size, err := r.input.parser.Next(r.data[r.used:], r.input.limits(), args)
		r.used += size
		if len(all) > len(args) {
			r.count++
		}
		if size == 0 || len(all) > len(args) { // otherwise the command was empty
			r.size = size
			return all, err
		}
	}
}

// next takes the next command, and returns no arguments if there is no complete one. The arguments are listed in the burst,
// and stay valid, also across a flush, until next is called with an empty burst.
func (r *requestReader) next(b *burst) (args [][]byte, err error) {
	if b.count == 0 {
		b.dropArgs()
	}
	from := len(b.args)
	if r.parsedCount() == 0 {
		b.args, err = r.parse(b.args)
	} else {
		first, _ := r.peek(0)
		b.args, r.size = append(b.args, first.args...), first.size
		r.skip(1)
	}
	return b.args[from:len(b.args):len(b.args)], err
}

// parsedCount is how many commands are parsed and not taken.
func (r *requestReader) parsedCount() int { return len(r.input.parsed) + len(r.ahead) - r.aheadFirst }

// exhausted reports whether all input has been taken.
func (r *requestReader) exhausted() bool { return r.used == len(r.data) && r.parsedCount() == 0 }

// peek returns the command that next would return after i others, for an i of at most parsedCount. It finds no command that
// is incomplete or malformed, and none behind a large command. The result is valid until the command is taken.
//
// A command is parsed within the protocol limits of the moment. So the caller must not look behind a command that can change
// them; see Command.changesLimits.
func (r *requestReader) peek(i int) (_ request, found bool) {
	if i < len(r.input.parsed) {
		return r.input.parsed[i], true
	}
	if i += r.aheadFirst - len(r.input.parsed); i < len(r.ahead) {
		return r.ahead[i], true
	}
	if r.used == len(r.data) || r.input.large != nil || len(r.ahead) >= aheadMax || r.aheadBytes >= aheadBytesMax {
		return request{}, false
	}
	from, sizeAtHand := len(r.aheadArgs), r.size
	r.aheadArgs, _ = r.parse(r.aheadArgs) // next reports the error when it gets there
	parsed := request{args: r.aheadArgs[from:len(r.aheadArgs):len(r.aheadArgs)], size: r.size}
	if r.size = sizeAtHand; len(parsed.args) == 0 {
		return request{}, false
	}
	r.ahead, r.aheadBytes = append(r.ahead, parsed), r.aheadBytes+parsed.size
	return parsed, true
}

// skip takes count commands that peek has returned.
func (r *requestReader) skip(count int) {
	count -= r.input.dropParsed(count)
	if r.aheadFirst += count; count > 0 && r.aheadFirst == len(r.ahead) {
		r.dropAhead()
	}
}

// aheadArgsKept is the longest list of arguments that a reader keeps for its next use.
const aheadArgsKept = 4 << 10

func (r *requestReader) dropAhead() {
	clear(r.ahead)
	clear(r.aheadArgs)
	if cap(r.aheadArgs) > aheadArgsKept {
		r.aheadArgs = nil
	}
	r.ahead, r.aheadArgs, r.aheadFirst, r.aheadBytes = r.ahead[:0], r.aheadArgs[:0], 0, 0
}

// putBack returns the command that next has just handed out, because the command has to wait.
func (r *requestReader) putBack(args [][]byte) {
	r.input.requeue(request{args: cloneArgs(args), size: r.size})
}

// changesLimits reports whether the command may change the protocol limits of the commands behind it: by a login, a logout
// or a setting, also inside a transaction.
func (c *Command) changesLimits() bool { return c.Flags&(NoAuth|Admin) != 0 || c.aborts }
