package difftest

import (
	"bytes"
	"slices"
	"strings"

	"hyperkv/resp"
)

// A Rule says how the replies of two right servers to one command may differ.
type Rule struct {
	Command string // "TTL", or with its subcommand "OBJECT IDLETIME"
	Mode    Mode
	Delta   int64 // for Near
	Because string
}

// Mode is a way of comparing replies. Errors are compared byte for byte in all of
// them.
type Mode int

const (
	// Same wants the same bytes. It is the mode of commands without a rule.
	Same Mode = iota

	// Near lets integers of at least 1 differ by Delta, also in an array.
	Near

	// Idle lets the third integers of rows of four, as of XPENDING and XREADGROUP CLAIM, differ by Delta.
	Idle

	// Info leaves the integers behind some names alone, such as "radix-tree-nodes" and "idle".
	Info

	// Unordered compares the elements as a multiset.
	Unordered

	// Shape wants the same types, and leaves the contents alone.
	Shape

	// Cursor follows a SCAN to its end on both servers, and compares what was
	// seen as sets.
	Cursor

	// Swept lets both servers forget their expired keys before the command.
	Swept
)

// Rules are those that hold for every pair of servers.
var Rules = []Rule{
	{"TTL", Near, 2, "the clocks and the moments of the commands differ"},
	{"PTTL", Near, 500, "the clocks and the moments of the commands differ"},
	{"EXPIRETIME", Near, 2, "relative deadlines start at the moment of the command"},
	{"PEXPIRETIME", Near, 500, "relative deadlines start at the moment of the command"},
	{"HTTL", Near, 2, "the clocks and the moments of the commands differ"},
	{"HPTTL", Near, 500, "the clocks and the moments of the commands differ"},
	{"HEXPIRETIME", Near, 2, "relative deadlines start at the moment of the command"},
	{"HPEXPIRETIME", Near, 500, "relative deadlines start at the moment of the command"},
	{"KEYS", Unordered, 0, "the order of keys is nobody's promise"},
	{"SCAN", Cursor, 0, "the order of keys is nobody's promise"},
	{"ZSCAN", Cursor, 0, "the order of members is nobody's promise"},
	{"ZRANDMEMBER", Shape, 0, "it is random"},
	{"RANDOMKEY", Shape, 0, "it is random"},
	{"DBSIZE", Swept, 0, "Redis counts a key that has expired until it meets it"},
	{"OBJECT IDLETIME", Shape, 0, "the moments of the commands differ"},
	{"OBJECT REFCOUNT", Shape, 0, "shared integers are an implementation's affair"},
	{"OBJECT FREQ", Shape, 0, "the counter is probabilistic"},
	{"HELLO", Shape, 0, "version, name and client id are the server's own"},
	{"CLIENT ID", Shape, 0, "ids are the server's own"},
	{"DUMP", Shape, 0, "a value has several forms, and forms have versions"},
	{"SMEMBERS", Unordered, 0, "sets have no order"},
	{"SINTER", Unordered, 0, "sets have no order"},
	{"SUNION", Unordered, 0, "sets have no order"},
	{"SDIFF", Unordered, 0, "sets have no order"},
	{"SRANDMEMBER", Shape, 0, "it is random"},
	{"SSCAN", Cursor, 0, "sets have no order"},
	{"HGETALL", Unordered, 0, "hashes have no order"},
	{"XINFO STREAM", Info, 0, "blocks are not in a radix tree, and how far groups have come is wrong in Redis 7.0 after deletions"},
	{"XINFO GROUPS", Info, 0, "since Redis 7.2 a consumer is made even if it claims nothing"},
	{"XINFO CONSUMERS", Info, 0, "the clocks and the moments of the commands differ"},
	{"XGROUP CREATECONSUMER", Shape, 0, "since Redis 7.2 a consumer is made even if it claims nothing"},
	{"XREADGROUP", Idle, 500, "the clocks and the moments of the commands differ"},
	{"XPENDING", Idle, 500, "the clocks and the moments of the commands differ"},
}

// rulebook finds the rule of a command.
type rulebook map[string]Rule

func newRulebook(rules ...[]Rule) rulebook {
	book := rulebook{}
	for _, some := range rules {
		for _, r := range some {
			book[strings.ToUpper(r.Command)] = r
		}
	}
	return book
}

func (b rulebook) rule(args []string) Rule {
	if len(args) > 1 {
		if r, ok := b[strings.ToUpper(args[0])+" "+strings.ToUpper(args[1])]; ok {
			return r
		}
	}
	if len(args) > 0 {
		return b[strings.ToUpper(args[0])]
	}
	return Rule{}
}

// agree reports whether two replies to a command may both be right.
func (r Rule) agree(a, b resp.Value) bool {
	switch r.Mode {
	case Near:
		if a.Kind == resp.KindInt && b.Kind == resp.KindInt && a.Int > 0 && b.Int > 0 {
			return a.Int-b.Int <= r.Delta && b.Int-a.Int <= r.Delta
		}
		if isAggregate(a) && sameHead(a, b) {
			return slices.EqualFunc(a.Elems, b.Elems, r.agree)
		}
	case Idle:
		return sameRows(a, b, r.Delta)
	case Info:
		return identical(withoutCounts(a), withoutCounts(b))
	case Unordered:
		if isAggregate(a) && isAggregate(b) {
			return sameHead(a, b) && sameMultiset(groups(a), groups(b))
		}
	case Shape:
		return sameShape(a, b)
	case Cursor:
		return sameScan(a, b)
	case Same, Swept:
	}
	return identical(a, b)
}

// sameRows compares replies but for the third integer of each row of four, at any depth, which is a duration.
func sameRows(a, b resp.Value, delta int64) bool {
	if !isAggregate(a) || !sameHead(a, b) {
		return identical(a, b)
	}
	for i := range a.Elems {
		x, y := a.Elems[i], b.Elems[i]
		if i == 2 && len(a.Elems) == 4 && x.Kind == resp.KindInt && y.Kind == resp.KindInt {
			if d := x.Int - y.Int; d > delta || -d > delta {
				return false
			}
		} else if !sameRows(x, y, delta) {
			return false
		}
	}
	return true
}

// withoutCounts is a reply of XINFO without the integers that Info leaves alone.
func withoutCounts(v resp.Value) resp.Value {
	v.Elems = slices.Clone(v.Elems)
	for i := range v.Elems {
		if i > 0 && !isAggregate(v.Elems[i]) {
			switch v.Elems[i-1].Text() {
			case "radix-tree-nodes", "consumers", "entries-read", "lag", "idle", "inactive":
				v.Elems[i] = resp.Value{}
			}
		}
		if isAggregate(v.Elems[i]) {
			v.Elems[i] = withoutCounts(v.Elems[i])
		}
	}
	return v
}

// identical compares values that were decoded from replies.
func identical(a, b resp.Value) bool {
	if a.Err() != nil && b.Err() != nil {
		return sameError(a.Str, b.Str)
	}
	if !sameHead(a, b) || !bytes.Equal(a.Str, b.Str) || a.Format != b.Format {
		return false
	}
	for i := range a.Elems {
		if !identical(a.Elems[i], b.Elems[i]) {
			return false
		}
	}
	return true
}

func sameHead(a, b resp.Value) bool {
	return a.Kind == b.Kind && a.Null == b.Null && len(a.Elems) == len(b.Elems)
}

// sameShape compares types, at all depths. Keys of maps are compared as they are.
func sameShape(a, b resp.Value) bool {
	if a.Err() != nil || b.Err() != nil {
		return identical(a, b)
	}
	if !sameHead(a, b) {
		return false
	}
	for i := range a.Elems {
		if a.Kind == resp.KindMap && i%2 == 0 {
			if !identical(a.Elems[i], b.Elems[i]) {
				return false
			}
		} else if !sameShape(a.Elems[i], b.Elems[i]) {
			return false
		}
	}
	return true
}

// sameScan compares single replies of a SCAN, which may hold anything; see pair.follow.
func sameScan(a, b resp.Value) bool {
	if a.Err() != nil || b.Err() != nil || !isScanReply(a) || !isScanReply(b) {
		return identical(a, b)
	}
	return true
}

func isScanReply(v resp.Value) bool {
	return v.Kind == resp.KindArray && len(v.Elems) == 2 && v.Elems[0].Kind == resp.KindBulk &&
		v.Elems[1].Kind == resp.KindArray
}

func isAggregate(v resp.Value) bool {
	switch v.Kind {
	case resp.KindArray, resp.KindMap, resp.KindSet, resp.KindPush:
		return true
	default:
		return false
	}
}

// groups returns the texts of an aggregate's elements, or of a map's pairs.
func groups(v resp.Value) []string {
	var all []string
	for i := 0; i < len(v.Elems); i++ {
		s := v.Elems[i].String()
		if v.Kind == resp.KindMap && i+1 < len(v.Elems) {
			i++
			s += " => " + v.Elems[i].String()
		}
		all = append(all, s)
	}
	return all
}

func sameMultiset(a, b []string) bool {
	count := map[string]int{}
	for _, s := range a {
		count[s]++
	}
	for _, s := range b {
		count[s]--
	}
	for _, n := range count {
		if n != 0 {
			return false
		}
	}
	return true
}

// tolerated reports whether two replies differ on purpose, while both servers keep the same data.
// docs/compatibility.md has the reasons.
func tolerated(args []string, ours, reference resp.Value) bool {
	if len(args) == 0 {
		return false
	}
	name := strings.ToUpper(args[0])
	if strings.HasPrefix(name, "Z") || strings.HasPrefix(name, "BZ") || strings.HasPrefix(name, "GEO") {
		return identical(shortened(ours), shortened(reference))
	}
	switch name {
	case "HELLO": // the last element lists the modules, and Redis has one
		if n := len(ours.Elems) - 1; n > 0 && sameHead(ours, reference) {
			ours.Elems, reference.Elems = ours.Elems[:n], reference.Elems[:n]
			return sameShape(ours, reference)
		}
	case "OBJECT":
		switch a, b := ours.Text(), reference.Text(); {
		case b == "quicklist" || a == "quicklist": // a list's encoding depends on its history
			return a == "listpack" || b == "listpack"
		case b == "hashtable": // HyperKV stores the result of a set operation in the smallest encoding
			return a == "listpack" || a == "intset"
		default:
			return ours.Kind == resp.KindBulk && sameEncoding(a, b)
		}
	case "SORT", "SORT_RO":
		if isAggregate(ours) && sameHead(ours, reference) {
			return unsortedSet(args) || equalUpToZero(ours, reference)
		}
		return isAggregate(ours) && failsWith(reference, "ERR One or more scores")
	case "BITCOUNT": // key start, without an end
		return len(args) == 3 && reference.Err() != nil
	}
	return false
}

// shortened is a reply in which every number has passed shortenScore.
func shortened(v resp.Value) resp.Value {
	if v.Kind == resp.KindBulk || v.Kind == resp.KindDouble {
		shortenScore(&v)
	}
	v.Elems = slices.Clone(v.Elems)
	for i := range v.Elems {
		v.Elems[i] = shortened(v.Elems[i])
	}
	return v
}

// unjudged reports whether a step is left out, because Redis does not define the outcome, or because Redis 8.8
// would be in another state than HyperKV afterwards. Transcripts have these commands.
//
// MINID ~ trims a block whose newer entries are all deleted, and Redis keeps that block. Both are right, so
// an episode has either deletions or approximate trimming by ID, as its seed decides.
func unjudged(st Step, seed uint64) bool {
	commands, ours, _ := called(st.Args)
	if !ours {
		commands = [][]string{st.Args}
	}
	return slices.ContainsFunc(commands, func(args []string) bool {
		has := func(word string) bool {
			return slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, word) })
		}
		switch strings.ToUpper(args[0]) {
		case "AUTH": // Redis does not answer a wrong password inside a transaction
			return len(args) == 3
		case "HELLO", "CLIENT": // and checks a name only up to a zero byte
			return has("AUTH") || has("SETNAME") && strings.Contains(strings.Join(args, ""), "\x00")
		case "LSET": // Redis cuts the index to 32 bits
			if len(args) == 4 {
				index, ok := resp.ParseInt([]byte(args[2]))
				return ok && index != int64(int32(index))
			}
		case "GEORADIUS", "GEORADIUS_RO", "GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO", "GEOSEARCH", "GEOSEARCHSTORE":
			// The C library rounds a few sines wrongly; engine/internal/commands/geo compares stored distances. Redis does not define which of
			// several places at the same distance a COUNT keeps.
			return has("STOREDIST") || has("COUNT") && !has("ANY")
		case "XDEL", "XDELEX", "XACKDEL":
			return seed%2 == 0
		case "XADD", "XTRIM":
			return seed%2 == 1 && has("MINID") && has("~") || strings.EqualFold(args[0], "XADD") && clockDecidesID(args)
		case "XREADGROUP":
			return claimsByClock(args)
		case "HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT": // HyperKV takes XX with GT or LT, as Valkey does
			return has("XX") && (has("GT") || has("LT"))
		case "HSETEX": // a long field or value makes a hashtable in Redis even if its expiry time has passed
			isLong := func(arg string) bool { return len(arg) > 64 }
			return (has("EX") || has("PX") || has("EXAT") || has("PXAT")) && slices.ContainsFunc(args[1:], isLong)
		case "SORT", "SORT_RO":
			if has("BY") && has("ALPHA") { // elements with equal weights have no defined order; a whole list keeps its own
				return has("LIMIT") || !strings.HasSuffix(args[1], "list")
			}
			return has("STORE") && !has("ALPHA") && !has("NOSORT") // HyperKV takes more strings for numbers
		}
		return false
	})
}

func failsWith(v resp.Value, prefix string) bool {
	return v.Err() != nil && strings.HasPrefix(v.Err().Error(), prefix)
}

// sameEncoding compares encodings. Up to which length Redis embeds a string depends on its key. Redis converts
// a hash to listpackex also for a command that sets no field's TTL in the end.
func sameEncoding(ours, reference string) bool {
	return ours == reference || ours == "embstr" && reference == "raw" || ours == "listpack" && reference == "listpackex"
}

// equalUpToZero compares the elements as Redis does that it sorts as texts: up to
// their first zero byte. HyperKV looks further.
func equalUpToZero(a, b resp.Value) bool {
	for i := range a.Elems {
		x, _, _ := bytes.Cut(a.Elems[i].Str, []byte{0})
		y, _, _ := bytes.Cut(b.Elems[i].Str, []byte{0})
		if a.Elems[i].Kind != b.Elems[i].Kind || !bytes.Equal(x, y) {
			return false
		}
	}
	return true
}

// unsortedSet says that a command is a SORT of what may be a set by nothing: its
// order is nobody's promise, nor is which elements a LIMIT leaves.
func unsortedSet(args []string) bool {
	if len(args) < 4 || strings.Contains(args[1], "list") || strings.Contains(args[1], "zset") {
		return false
	}
	for i, arg := range args[2 : len(args)-1] {
		if strings.EqualFold(arg, "BY") && !strings.Contains(args[i+3], "*") {
			return true
		}
	}
	return false
}

// sameError compares the texts of errors. Redis repeats control bytes of a client's
// arguments; HyperKV puts spaces there.
func sameError(a, b []byte) bool {
	printable := func(r byte) byte {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}
	return slices.EqualFunc(a, b, func(x, y byte) bool { return printable(x) == printable(y) })
}
