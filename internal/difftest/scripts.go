package difftest

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/resp"
)

// Scripts are commands of other families that scripts call. A run that has this family puts some of its
// commands into scripts, one or a few at a time:
//
//	EVAL source numkeys [key ...] (length command [argument ...])...
//
// Some of the keys are declared and others are not. The forms are of what is about scripts themselves.
var Scripts = Family{"scripts", []string{
	"SCRIPT EXISTS word...",
	"EVALSHA word small",
	"EVAL word small",
	"FCALL word small",
}}

// The sources of scripts. One may end in an error; where there are several commands, each has its reply,
// and none keeps the others from running.
const (
	callOne = "return redis.call(unpack(ARGV, 2))"
	callAll = `local replies, at = {}, 1
while ARGV[at] do
  local last = at + tonumber(ARGV[at])
  local reply = redis.pcall(unpack(ARGV, at + 1, last))
  if reply == nil then reply = 'nil' end
  replies[#replies + 1], at = reply, last + 1
end
return replies`
	callTyped = "redis.setresp(3)\n" + callAll
)

// scriptCommandsMax is how many commands a script calls at most.
const scriptCommandsMax = 4

// script puts commands into a script.
func (g *generator) script(conn int) Step {
	source, n := callOne, 1
	if g.rand.IntN(3) > 0 {
		source, n = pick(g, []string{callAll, callTyped}), 1+g.rand.IntN(scriptCommandsMax)
	}
	var declared, argv []string
	wait := time.Duration(0)
	for range n {
		args, fuse := g.plain(conn)
		if len(args) > 1 && g.rand.IntN(2) == 0 {
			declared = append(declared, args[1])
		}
		argv = append(append(argv, strconv.Itoa(len(args))), args...)
		wait = max(wait, fuse)
	}
	name := "EVAL"
	if g.rand.IntN(8) == 0 {
		name = "EVAL_RO"
	}
	return Step{Conn: conn, Args: slices.Concat([]string{name, source, strconv.Itoa(len(declared))}, declared, argv), Fuse: wait}
}

// called are the commands that a script of ours calls. ok is false if args are something else, or are a
// script that shrinking has damaged.
func called(args []string) (commands [][]string, ours, ok bool) {
	if len(args) < 3 || args[1] != callOne && args[1] != callAll && args[1] != callTyped {
		return nil, false, false
	}
	keys, err := strconv.Atoi(args[2])
	if err != nil || keys < 0 || keys > len(args)-3 {
		return nil, true, false
	}
	for rest := args[3+keys:]; len(rest) > 0; {
		n, err := strconv.Atoi(rest[0])
		if err != nil || n < 1 || n >= len(rest) {
			return nil, true, false
		}
		commands, rest = append(commands, rest[1:1+n]), rest[1+n:]
	}
	return commands, true, len(commands) > 0
}

// agreeInside compares replies to a command inside a script or a transaction.
func (b rulebook) agreeInside(args []string, ours, reference resp.Value) bool {
	rule := b.rule(args)
	if rule.Mode == Swept { // nobody can sweep there
		rule.Mode = Shape
	}
	return tolerated(args, ours, reference) || rule.agree(ours, reference)
}

// agreeScript compares replies to a script.
func (b rulebook) agreeScript(args []string, ours, reference resp.Value) bool {
	commands, _, ok := called(args)
	switch {
	case !ok:
		return true
	case args[1] == callOne:
		return b.agreeInside(commands[0], ours, reference)
	case !sameHead(ours, reference) || len(ours.Elems) != len(commands):
		return identical(ours, reference)
	}
	for i, command := range commands {
		x, y := ours.Elems[i], reference.Elems[i]
		if b.agreeInside(command, x, y) || args[1] == callTyped && inOrder(x) == inOrder(y) {
			continue
		}
		// What may differ inside a map cannot be found any more.
		if mode := b.rule(command).Mode; args[1] != callTyped || mode != Info && mode != Shape || !sameHead(x, y) {
			return false
		}
	}
	return true
}

// inOrder is a value whose elements are in the order of their texts, at all depths: maps and sets that
// have become tables of Lua have none, and may have become arrays since. Numbers have as few digits as
// they need.
func inOrder(v resp.Value) string {
	if !isAggregate(v) {
		if v.Kind == resp.KindDouble {
			return strconv.FormatFloat(v.Float+0, 'g', -1, 64)
		}
		if f, ok := resp.ParseFloat(v.Str); ok && v.Kind == resp.KindBulk {
			return strconv.FormatFloat(f+0, 'g', -1, 64)
		}
		return v.String()
	}
	var texts []string
	for _, e := range v.Elems {
		texts = append(texts, inOrder(e))
	}
	slices.Sort(texts)
	return "[" + strings.Join(texts, " ") + "]"
}
